import { execFile } from 'node:child_process'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { debianIndex } from '../../lab/debian-index.ts'
import { mirrorName, openRegistry, type Registry } from '../../lab/registry.ts'
import { missingForArtifacts } from '../../lab/requirements.ts'
import { debianMirror } from '../../lab/root-filesystem.ts'
import { siteContent, type SiteContent } from '../../lab/site-content.ts'
import { ALL_ARTIFACTS, UPSTREAM_DIFFERENCES, DEFAULT_ARTIFACTS, NODE_ARTIFACTS } from '../../lab/artifacts/catalog.ts'
import { release } from '../../lab/artifacts/release.ts'
import { registryProgram } from '../../lab/artifacts/registry.ts'
import {
  ensureArtifacts,
  inBuildOrder,
  artifactDirectory,
  artifactId,
  artifactStates,
} from '../../lab/artifacts/artifact.ts'
import { skipNowWithout, skipWithout } from './prerequisites.ts'
import { ARTIFACT_CACHE } from './artifact-cache.ts'

const missing = missingForArtifacts()

/** The arguments that print each binary's version, if it has any. */
const ASKED: Readonly<Record<string, readonly (readonly [string, ...string[]])[]>> = {
  kubernetes: [
    ['kubeadm', 'version', '-o', 'short'],
    ['kubelet', '--version'],
    ['kubectl', 'version', '--client'],
    ['kube-apiserver', '--version'],
    ['kube-controller-manager', '--version'],
    ['kube-scheduler', '--version'],
    ['kube-proxy', '--version'],
  ],
  etcd: [
    ['etcd', '--version'],
    ['etcdctl', 'version'],
    ['etcdutl', 'version'],
  ],
  coredns: [['coredns', '-version']],
  pause: [['pause', '-v']],
  containerd: [
    ['containerd', '--version'],
    ['ctr', '--version'],
    ['containerd-shim-runc-v2', '-v'],
  ],
  'cni-plugins': [
    ['bridge', '--version'],
    ['portmap', '--version'],
  ],
  'cri-tools': [['crictl', '--version']],
  flannel: [['flanneld', '--version']],
  registry: [['registry', '--version']],
  argocd: [['argocd', 'version', '--client', '--short']],
  fleet: [['fleet', '--version']],
  sops: [['sops', '--version', '--disable-version-check']],
  age: [['age', '--version']],
  helm: [['helm', 'version', '--short']],
  kustomize: [['kustomize', 'version']],
  kubeconform: [['kubeconform', '-v']],
}

describe("the lab's artifacts", skipWithout(missing), () => {
  beforeAll(async () => {
    console.log(`Differences from the upstream builds:\n  ${UPSTREAM_DIFFERENCES.join('\n  ')}`)
    await ensureArtifacts(ARTIFACT_CACHE, DEFAULT_ARTIFACTS, (line) => console.log(line))
  })

  for (const artifact of inBuildOrder(ALL_ARTIFACTS).filter(({ name }) => ASKED[name] !== undefined)) {
    const id = artifactId(artifact)
    test(`${id} is the expected artifact`, async (context) => {
      const found = artifactStates(ARTIFACT_CACHE, [artifact]).find(({ state }) => state === 'built')
      const refusal = artifactStates(ARTIFACT_CACHE, [artifact])[0]?.why ?? 'not built here: npm run lab -- build --all'
      skipNowWithout(context, found === undefined ? `${id}: ${refusal}` : undefined)
      for (const [program, ...parameters] of ASKED[artifact.name] ?? []) {
        // Some binaries print their version and exit with an error.
        const { stdout, stderr } = await promisify(execFile)(join(found?.folder ?? '', program), parameters).catch(
          (error: unknown) => error as { readonly stdout: string; readonly stderr: string },
        )
        const version = artifact.version.replaceAll('.', '\\.')
        expect(`${program}: ${stdout}${stderr}`).toMatch(new RegExp(`(?<![\\d.])v?${version}(?![\\d.])`))
      }
    })
  }
})

describe("the lab's registry", skipWithout(missing), () => {
  const one = release('1.36.3')
  let folder: SiteContent
  let registry: Registry
  beforeAll(async () => {
    folder = await siteContent(ARTIFACT_CACHE, ['1.36.3'], (line) => console.log(line))
    registry = await openRegistry({
      program: join(artifactDirectory(ARTIFACT_CACHE, registryProgram), 'registry'),
      folder: folder.images,
      address: '127.0.0.1',
      writable: false,
    })
  })
  afterAll(async () => {
    await registry?.[Symbol.asyncDispose]()
    await folder?.[Symbol.asyncDispose]()
  })

  test('serves every image that kubeadm needs, with correct layer sizes', async () => {
    const kubeadm = join(artifactDirectory(ARTIFACT_CACHE, one.kubernetes), 'kubeadm')
    const { stdout } = await promisify(execFile)(kubeadm, ['config', 'images', 'list', '--kubernetes-version=v1.36.3'])
    const references = stdout.trim().split('\n')
    expect(references).toHaveLength(7)
    for (const reference of references) {
      const { repository, tag } = mirrorName(reference)
      const answer = await fetch(`${registry.url}/v2/${repository}/manifests/${tag}`, {
        headers: { accept: 'application/vnd.oci.image.manifest.v1+json' },
      })
      expect([reference, answer.status]).toEqual([reference, 200])
      const { layers } = (await answer.json()) as {
        readonly layers: readonly { readonly digest: string; readonly size: number }[]
      }
      for (const { digest, size } of layers) {
        const layer = await fetch(`${registry.url}/v2/${repository}/blobs/${digest}`, { method: 'HEAD' })
        expect([layer.status, layer.headers.get('content-length')]).toEqual([200, String(size)])
      }
    }
  })

  test('rejects pushes and restarts at the same address', async () => {
    const upload = `${registry.url}/v2/pause/blobs/uploads/`
    expect((await fetch(upload, { method: 'POST' })).status).toBe(405)
    await registry.stop()
    const refused = await new Promise((resolve) =>
      request(upload, () => resolve('answered'))
        .once('error', ({ message }) => resolve(message))
        .end(),
    )
    expect(refused).toMatch(/ECONNREFUSED/)
    await registry.start()
    expect((await fetch(`${registry.url}/v2/`)).status).toBe(200)
  })
})

test('the minimal set has everything that a node needs', () => {
  const least = inBuildOrder(DEFAULT_ARTIFACTS).map(artifactId)
  expect(least).toEqual(
    expect.arrayContaining([...Object.values(release('1.36.3')), ...NODE_ARTIFACTS].map(artifactId)),
  )
})

test('a mirror is used only for content that Debian signed', skipWithout(missing), async () => {
  using parts = new DisposableStack()
  const kept = parts.adopt(mkdtempSync(join(tmpdir(), 'lab-index-')), (path) => rmSync(path, { recursive: true }))
  const lie = { at: '' }
  const passedOn = async (path: string): Promise<Buffer> => {
    const body = Buffer.from(await (await fetch(`${debianMirror()}${path}`)).arrayBuffer())
    // Corrupt one character of the signed release, or one byte of the index that it has the checksum of.
    if (path.endsWith(lie.at)) body[1_000] = body[1_000]! ^ 1
    return body
  }
  const server = createServer((asked, answer) => {
    passedOn(asked.url ?? '').then(
      (body) => answer.end(body),
      () => answer.destroy(),
    )
  })
  parts.defer(() => server.close())
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const mirror = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  lie.at = '/InRelease'
  await expect(debianIndex(kept, mirror)).rejects.toThrow('BAD signature')
  lie.at = '/Packages.gz'
  await expect(debianIndex(kept, mirror)).rejects.toThrow("does not match Debian's signed checksum")
  lie.at = '/nothing'
  expect(readdirSync(await debianIndex(kept, mirror))).toEqual(['Release', 'main'])
})
