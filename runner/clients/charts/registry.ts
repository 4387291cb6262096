// Anonymous pulls from an OCI registry. `helm pull` would connect wherever the registry sends it.
// @see https://github.com/opencontainers/distribution-spec/blob/main/spec.md
import { listAt, textAt, textsAt } from '../../../src/core/base/records.ts'
import type { RemoteChart } from '../../../src/core/model/previews/chart-release.ts'
import { sha256 } from './cache.ts'
import { type ChartArchive, type ChartClient, type Download, successful } from './download.ts'
import { RenderError } from './render-error.ts'
import { highestVersion } from './version-range.ts'

const CHART_LAYER = 'application/vnd.cncf.helm.chart.content.v1.tar+gzip'
const MANIFEST = 'application/vnd.oci.image.manifest.v1+json'
const MAX_TAG_PAGES = 20
const DIGEST = /^sha256:[0-9a-f]{64}$/

type OciChart = Extract<RemoteChart, { from: 'oci' }>

export async function locateInRegistry(client: ChartClient, source: OciChart): Promise<ChartArchive> {
  const registry = openRegistry(client, source)
  const reference = source.digest ?? source.tag ?? (await tagOf(registry, source.version))
  if (!DIGEST.test(reference) && !/^\w[\w.-]{0,127}$/.test(reference)) throw new RenderError('not-found', registry.host)
  const verified = async (path: string, digest: string | undefined): Promise<Buffer> => {
    const { body } = await registry.get(path)
    if (digest !== undefined && digest !== `sha256:${sha256(body)}`)
      throw new RenderError('invalid-chart', registry.host)
    return body
  }
  const manifest = await verified(`manifests/${reference}`, source.digest).catch(async (error: unknown) => {
    if (!(error instanceof RenderError) || error.failure !== 'not-found') throw error
    // A registry may also answer 404 for a chart that needs credentials, and then lists no tags either.
    const tags = await listTags(registry).catch((): readonly string[] => [])
    if (tags.length === 0 || tags.includes(reference)) throw error
    throw new RenderError('not-found', registry.host, { missing: source.digest ?? source.tag ?? source.version })
  })
  const layers = listAt(json(manifest), 'layers')
  // Without a `layerSelector`, Flux takes the first layer.
  const digest = textAt(layers.find((layer) => textAt(layer, 'mediaType') === CHART_LAYER) ?? layers[0], 'digest')
  if (!DIGEST.test(digest)) throw new RenderError('invalid-chart', registry.host)
  return {
    digest: digest.replace('sha256:', ''),
    from: source.url,
    download: () => verified(`blobs/${digest}`, digest),
  }
}

interface Registry {
  readonly host: string
  /** @param path - Relative to the chart's repository. */
  get(path: string): Promise<Download>
}

function openRegistry(client: ChartClient, { url, insecure }: OciChart): Registry {
  const origin = client.start(url.replace(/^oci:/, insecure === true ? 'http:' : 'https:'))
  const name = origin.pathname.replace(/^\/|\/$/g, '')
  if (!/^[\w./-]+$/.test(name)) throw new RenderError('not-found', origin.host)
  const base = new URL(`/v2/${name}/`, origin.host === 'docker.io' ? 'https://registry-1.docker.io' : origin)
  const headers: Record<string, string> = { accept: MANIFEST }
  return {
    host: origin.host,
    async get(path) {
      const send = (): Promise<Download> => client.request(origin, new URL(path, base), { headers })
      const response = await send()
      if (response.status !== 401) return successful(origin, response)
      headers['authorization'] = `Bearer ${await token(client, origin, name, response.header('www-authenticate'))}`
      return successful(origin, await send())
    },
  }
}

/** @see https://distribution.github.io/distribution/spec/auth/token/ */
async function token(client: ChartClient, origin: URL, name: string, challenge: string): Promise<string> {
  const parameter = (key: string): string => new RegExp(`\\b${key}="([^"]*)"`).exec(challenge)?.[1] ?? ''
  if (!/^Bearer /i.test(challenge) || !URL.canParse(parameter('realm')))
    throw new RenderError('unauthorized', origin.host)
  const realm = new URL(parameter('realm'))
  realm.searchParams.set('service', parameter('service'))
  realm.searchParams.set('scope', `repository:${name}:pull`)
  const response = json(successful(origin, await client.request(origin, realm)).body)
  return textAt(response, 'token') || textAt(response, 'access_token')
}

/** Helm writes the `+` of a version as `_` in its tag. */
async function tagOf(registry: Registry, range: string): Promise<string> {
  if (/^v?\d+\.\d+\.\d+(?:[-+][\w.+-]+)?$/.test(range)) return range.replace('+', '_')
  const versions = (await listTags(registry)).map((tag) => tag.replace('_', '+'))
  const version = highestVersion(versions, range)
  if (version !== undefined) return version.replace('+', '_')
  throw new RenderError('not-found', registry.host, { missing: versions.length > 0 ? range : undefined })
}

async function listTags(registry: Registry): Promise<readonly string[]> {
  let tags: readonly string[] = []
  let query: string | undefined = '?n=1000'
  for (let page = 0; query !== undefined; page++) {
    if (page === MAX_TAG_PAGES) throw new RenderError('too-large', registry.host)
    const response: Download = await registry.get(`tags/list${query}`)
    tags = tags.concat(textsAt(json(response.body), 'tags'))
    query = /^<[^?>]*(\?[^>]*)>; *rel="?next/.exec(response.header('link'))?.[1]
  }
  return tags
}

function json(body: Buffer): unknown {
  try {
    return JSON.parse(body.toString())
  } catch {
    throw new RenderError('invalid-chart')
  }
}
