import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { stringify } from 'yaml'
import { privateCa } from './private-ca.ts'

interface Served {
  readonly apiVersion: string
  readonly kind: string
  readonly metadata?: { readonly name: string }
}

export const KUBE_TOKEN = 'token-of-the-test-cluster'

const BUILT_IN = [
  ['v1', 'Node'],
  ['v1', 'Secret'],
  ['v1', 'Pod'],
  ['v1', 'PersistentVolume'],
  ['v1', 'PersistentVolumeClaim'],
  ['v1', 'ConfigMap'],
  ['apps/v1', 'DaemonSet'],
  ['apps/v1', 'Deployment'],
  ['storage.k8s.io/v1', 'StorageClass'],
].map(([apiVersion = '', kind = '']) => ({ apiVersion, kind }))

const pluralOf = (kind: string) => `${kind.toLowerCase().replace(/s$/, 'se').replace(/y$/, 'ie')}s`
const prefixOf = (apiVersion: string) => (apiVersion === 'v1' ? '/api/v1' : `/apis/${apiVersion}`)

/** An API server that lists fixed objects and records every request, with a kubeconfig for it. */
export async function readOnlyKube() {
  const directory = mkdtempSync(join(tmpdir(), 'slipway-kube-'))
  const { caFile, certFile, keyFile } = privateCa(directory)
  const state = { objects: [] as readonly Served[], forbidden: [] as readonly string[], requests: [] as string[] }
  function respond(path: string): readonly [status: number, body: unknown] {
    if (path === '/version') return [200, { gitVersion: 'v1.34.2' }]
    const kinds = [...BUILT_IN, ...state.objects]
    const group = kinds.filter(({ apiVersion }) => prefixOf(apiVersion) === path)
    if (group.length > 0) {
      const isNamespaced = (kind: string) => !['Node', 'PersistentVolume', 'StorageClass'].includes(kind)
      const resources = group.map(({ kind }) => ({ kind, name: pluralOf(kind), namespaced: isNamespaced(kind) }))
      return [200, { kind: 'APIResourceList', resources }]
    }
    const collection = path.replace(/\/namespaces\/[^/]+/, '')
    const pathOf = ({ apiVersion, kind }: Served) => `${prefixOf(apiVersion)}/${pluralOf(kind)}`
    const named = state.objects.find((object) => `${pathOf(object)}/${object.metadata?.name}` === collection)
    if (named !== undefined) return [200, named]
    const listed = kinds.find((kind) => pathOf(kind) === collection)
    if (listed === undefined) return [404, { kind: 'Status', code: 404, reason: 'NotFound' }]
    if (state.forbidden.includes(listed.kind)) {
      const [plural, apiGroup] = [pluralOf(listed.kind), listed.apiVersion.replace(/\/?[^/]*$/, '')]
      const message = `${plural} is forbidden: User "ada" cannot list resource "${plural}" in API group "${apiGroup}" at the cluster scope`
      return [403, { kind: 'Status', code: 403, reason: 'Forbidden', message }]
    }
    return [200, { metadata: {}, items: state.objects.filter(({ kind }) => kind === listed.kind) }]
  }
  const server = createServer({ cert: readFileSync(certFile), key: readFileSync(keyFile) }, (request, response) => {
    const path = request.url!.replace(/\/?(?:\?.*)?$/, '')
    state.requests.push(`${request.method} ${path}`)
    const [status, body] = respond(path)
    response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const address = `https://127.0.0.1:${(server.address() as AddressInfo).port}`
  const kubeconfig = join(directory, 'kubeconfig')
  const document = {
    'current-context': 'admin@lan',
    contexts: [{ name: 'admin@lan', context: { cluster: 'lan', user: 'admin' } }],
    clusters: [{ name: 'lan', cluster: { server: address, 'certificate-authority': caFile } }],
    users: [{ name: 'admin', user: { token: KUBE_TOKEN } }],
  }
  writeFileSync(kubeconfig, stringify(document), { mode: 0o600 })
  const digits = new X509Certificate(readFileSync(caFile)).fingerprint256.replaceAll(':', '').toLowerCase()
  return Object.assign(state, {
    kubeconfig,
    caFingerprint: `sha256:${digits}`,
    async [Symbol.asyncDispose]() {
      server.closeAllConnections()
      await once(server.close(), 'close')
      rmSync(directory, { recursive: true, force: true })
    },
  })
}

/** A GitRepository of Flux in `flux-system`. */
export const gitRepository = (url: string, spec = {}, name = 'flux-system') => ({
  apiVersion: 'source.toolkit.fluxcd.io/v1',
  kind: 'GitRepository',
  metadata: { name, namespace: 'flux-system' },
  spec: { url, ref: { branch: 'main' }, ...spec },
})

/** A Kustomization in `flux-system`, with the labels that Flux gives it if `parent` applied it. */
export const kustomization = (name: string, path: string, parent?: string, spec = {}) => ({
  apiVersion: 'kustomize.toolkit.fluxcd.io/v1',
  kind: 'Kustomization',
  metadata: {
    name,
    namespace: 'flux-system',
    labels: parent && {
      'kustomize.toolkit.fluxcd.io/name': parent,
      'kustomize.toolkit.fluxcd.io/namespace': 'flux-system',
    },
  },
  spec: { path, prune: true, sourceRef: { kind: 'GitRepository', name: 'flux-system' }, ...spec },
})
