import { parseAllDocuments } from 'yaml'
import { isRecord } from '../../src/core/base/records.ts'
import type { Component, KubeObject } from '../../src/core/model/component.ts'
import { chartHost } from '../../src/core/model/previews/chart-release.ts'
import { mirrored } from '../../src/core/settings/mirror.ts'
import { Problem } from '../../src/core/base/problem.ts'
import { redact } from '../../src/secrets/redact.ts'
import { sha256 } from './charts/cache.ts'
import { ChartClient, MAX_DOWNLOAD_MIB } from './charts/download.ts'
import { helmTemplate } from './charts/helm.ts'
import { RenderError } from './charts/render-error.ts'
import { ChartRepositories } from './charts/repositories.ts'
import type { Dial } from './https-agent.ts'
import type { LanKeys } from '../state/keys.ts'
import type { Sources } from './sources.ts'
import { addFlags, patchObjects } from '../../src/core/gitops/values.ts'

type Mirrors = Readonly<Record<string, string>>

/** Maximum number of objects per component. The largest charts have a few hundred. */
const MAX_OBJECTS = 5_000
/** Limits YAML aliases in untrusted input: enough for real manifests, too few for an expansion attack. */
const MAX_ALIASES = 100

/**
 * Downloads manifests and charts, from the spec's mirrors if it has any, and renders charts.
 * @param keys - Stores the SHA-256 of each first download under its upstream name, so that no mirror can serve
 * different content later.
 * @param helm - Path of the helm binary.
 */
export function fetchedSources(
  dial: Dial,
  keys: Pick<LanKeys, 'artifacts' | 'recordArtifact'>,
  helm: string | undefined,
): Sources {
  /** @param former - The name under which earlier versions stored the checksum. */
  function pinned(name: string, from: string, bytes: Buffer, former = name): Buffer {
    const checksum = sha256(bytes)
    const checksums = keys.artifacts()
    const first = checksums[name] ?? checksums[former]
    if (first !== undefined && first !== checksum)
      throw new Problem({
        code: 'source.changed',
        what: `${from} has changed since it was first downloaded (SHA-256 ${checksum}, previously ${first})`,
        where: name,
        remedy: 'Find out who changed a published release. If it was changed on purpose, use the next version.',
        retry: 'never',
      })
    if (checksums[name] === undefined) keys.recordArtifact(name, checksum)
    return bytes
  }

  /** @param subject - What is downloaded, for errors. */
  async function downloading(
    subject: string,
    mirrors: Mirrors,
    signal: AbortSignal | undefined,
    work: (client: ChartClient) => Promise<Buffer>,
  ): Promise<Buffer> {
    const client = new ChartClient(dial, { hosts: Object.values(mirrors).map(chartHost), isForMerged: true }, signal)
    try {
      return await work(client)
    } catch (error) {
      throw error instanceof RenderError ? downloadProblem(error, subject) : error
    } finally {
      await client.close()
    }
  }

  /** Pinned by repository, chart and version, because an index may change the archive's URL. */
  function chart(
    { repository, chart: name, version }: Extract<Component['source'], { from: 'chart' }>,
    mirrors: Mirrors,
    signal?: AbortSignal,
  ): Promise<Buffer> {
    const upstream = `${repository.replace(/\/$/, '')}/`
    const subject = `chart "${name}" at version ${version} in ${mirrored(repository, mirrors)}`
    return downloading(subject, mirrors, signal, async (client) => {
      const source = { from: 'repository', url: repository, chart: name, version } as const
      const { from, listedAs, download } = await new ChartRepositories(client, mirrors).locate(source)
      const former = listedAs === undefined ? undefined : new URL(listedAs, upstream).href
      return pinned(`${upstream}${name}-${version}.tgz`, from, await download(), former)
    })
  }

  return {
    async objects(component, { mirrors, kubernetesVersion, signal }) {
      const { source } = component
      switch (source.from) {
        case 'objects':
          return source.objects
        case 'url': {
          const from = mirrored(source.url, mirrors.manifests)
          const bytes = await downloading(from, mirrors.manifests, signal, (client) => client.get(from))
          let objects = manifestObjects(decode(pinned(source.url, from, bytes), from), from)
          for (const patches of source.patches ?? []) objects = patchObjects(objects, patches, component.name)
          return addFlags(objects, source.flags)
        }
        case 'chart': {
          const input = { release: component.name, namespace: component.namespace, values: source.values }
          const archive = await chart(source, mirrors.charts, signal)
          const text = await helmTemplate(helm, { ...input, chart: archive, kubernetesVersion }, signal)
          return manifestObjects(text, `chart ${source.chart} ${source.version}`)
        }
        case 'path':
          throw new Problem({
            code: 'source.path',
            what: `"${component.name}" is the directory ${source.path} in the repository, which only the GitOps engine can apply`,
            retry: 'never',
          })
        default:
          return source satisfies never
      }
    },
  }
}

/** Parses a multi-document manifest and flattens any `List` objects. */
export function manifestObjects(text: string, where: string): readonly KubeObject[] {
  const objects: KubeObject[] = []
  for (const document of parseAllDocuments(text)) {
    const [error] = document.errors
    if (error !== undefined) throw unreadable(where, error.message.split('\n')[0] ?? '')
    const value: unknown = document.toJS({ maxAliasCount: MAX_ALIASES })
    if (value === null || value === undefined) continue
    for (const object of isRecord(value) && isList(value) ? value.items : [value])
      objects.push(kubeObject(object, where))
    if (objects.length > MAX_OBJECTS) throw unreadable(where, `it has more than ${MAX_OBJECTS} objects`)
  }
  return objects
}

function isList(value: Readonly<Record<string, unknown>>): value is { readonly items: readonly unknown[] } {
  return value['kind'] === 'List' && Array.isArray(value['items'])
}

function kubeObject(value: unknown, where: string): KubeObject {
  const metadata = isRecord(value) ? value['metadata'] : undefined
  if (
    !isRecord(value) ||
    typeof value['apiVersion'] !== 'string' ||
    typeof value['kind'] !== 'string' ||
    !isRecord(metadata) ||
    typeof metadata['name'] !== 'string'
  )
    throw unreadable(where, 'it contains a document that is not a named Kubernetes object')
  return value as unknown as KubeObject
}

function decode(bytes: Buffer, where: string): string {
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes)
  } catch {
    throw unreadable(where, 'it is not UTF-8 text')
  }
}

function unreadable(where: string, reason: string): Problem {
  return new Problem({
    code: 'source.unreadable',
    what: `reading ${where}: ${redact(reason)}`,
    where,
    remedy: 'Check what that URL serves. A proxy or a login page may have replaced the content.',
    retry: 'later',
  })
}

function downloadProblem({ failure, details: { request, cause } }: RenderError, subject: string): Problem {
  // Such as a certificate that is not trusted.
  if (cause instanceof Problem) return cause
  // A registry redirects to URLs that are signed in their query.
  const where = redact(request?.url.replace(/\?.*/s, '') ?? subject)
  if (failure === 'too-large')
    return new Problem({
      code: 'source.too-long',
      what: `${where} is larger than ${MAX_DOWNLOAD_MIB} MiB`,
      retry: 'never',
    })
  if (failure === 'host-denied')
    return new Problem({
      code: 'source.plain-http',
      what: `refusing to download ${where} without TLS`,
      remedy: 'Use HTTPS, or configure the address as a mirror in the spec.',
      retry: 'never',
    })
  if (failure === 'not-found' && request === undefined)
    return new Problem({
      code: 'source.no-chart',
      what: `there is no ${where}`,
      remedy: 'Choose a version that the repository has, or add this version to the mirror.',
      retry: 'later',
    })
  if (failure === 'invalid-chart') return unreadable(where, 'the index, the manifest or a digest is invalid')
  return new Problem(
    {
      code: 'source.unreachable',
      what: `fetching ${where}: ${redact(request?.reason ?? failure)}`,
      where,
      remedy: 'Check that the runner can reach that URL, or set `mirrors` in the spec.',
      retry: request?.isTransient === true ? 'now' : 'later',
    },
    { cause },
  )
}
