import { globSync, mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { parse, parseAllDocuments } from 'yaml'
import { type ApiResponse, type LocalApi, openLocalApi } from '../../../lab/controllers/local-api.ts'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { engineOf } from '../../../src/blueprint/engines.ts'
import type { KubeObject } from '../../../src/core/model/component.ts'
import type { ClusterSpec } from '../../../src/core/spec/cluster-spec.ts'
import { parseClusterSpec } from '../../../src/blueprint/spec.ts'
import { ciliumWithEverything, sampleSpec } from '../../unit/renderers/sample.ts'
import { upstream } from '../upstream.ts'
import { program } from './program.ts'

const CRDS = upstream('schemas/crds')
const REPOSITORY = {
  sshUrl: 'ssh://git@git.example/jane/homelab.git',
  branch: 'main',
  knownHosts: ['git.example ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIHalvLsOM8VYTNhEtfZLFoCg19AkdOiAURTTC9DR7VVh'],
}
const PROJECTS = ['flux', 'argo-cd', 'fleet', 'gateway-api', 'sops-secrets-operator']
/** API groups without an installed CRD. conformance/engines.test.ts checks their objects against JSON schemas. */
const GROUPS_WITHOUT_CRD = ['cilium.io']
const DISCOVERY_TIMEOUT_MS = 120_000
const APPLY = 'application/apply-patch+yaml'

interface Resource {
  readonly name: string
  readonly kind: string
  readonly namespaced: boolean
}

const stack = new AsyncDisposableStack()
let api: LocalApi

beforeAll(async () => {
  const directory = stack.use(mkdtempDisposableSync(join(tmpdir(), 'slipway-api-')))
  api = stack.use(
    await openLocalApi('127.0.0.1', directory.path, {
      etcd: program('etcd'),
      'kube-apiserver': program('kube-apiserver'),
      'kube-controller-manager': program('kube-controller-manager'),
    }),
  )
  for (const file of PROJECTS.flatMap((project) => globSync(`${CRDS}/${project}/*.yaml`))) {
    const crd = parse(readFileSync(file, 'utf8')) as KubeObject
    const { status, body } = await api.call('POST', '/apis/apiextensions.k8s.io/v1/customresourcedefinitions', crd)
    if (status !== 201) throw new Error(`The API server rejected ${file}: ${String(body['message'])}`)
  }
})
afterAll(() => stack.disposeAsync())

const examples = globSync('examples/*/clusters/*/cluster.yaml')
  .sort()
  .flatMap((file) => {
    const path = file.split('/').slice(2).join('/')
    const { spec } = parseClusterSpec(readFileSync(file, 'utf8'), path, { repository: REPOSITORY })
    // Some examples use features that cannot be planned yet, and so have no bundle.
    return spec === undefined ? [] : [{ name: file, spec }]
  })
const samples = (['flux', 'argocd', 'fleet'] as const).flatMap((engine) => [
  { name: `${engine} with Flannel`, spec: sampleSpec(engine) },
  { name: `${engine} with Cilium`, spec: sampleSpec(engine, ciliumWithEverything) },
])

test('there are examples with a bundle', () => {
  expect(examples).not.toEqual([])
})

test.each([...examples, ...samples])('kube-apiserver accepts every object of $name', async ({ spec }) => {
  const objects = objectsOf(spec).filter(({ apiVersion }) => !GROUPS_WITHOUT_CRD.includes(apiVersion.split('/')[0]!))
  expect(objects).not.toEqual([])
  const rejected: string[] = []
  for (const object of objects) {
    const { status, body } = await dryRun(object)
    if (status >= 300) rejected.push(`${object.kind} ${object.metadata.name}: ${String(body['message'])}`)
  }
  expect(rejected).toEqual([])
})

test('kube-apiserver rejects an object with an unknown field', async () => {
  const { body } = await dryRun({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'a' }, dta: {} })
  expect(body).toMatchObject({ status: 'Failure', message: expect.stringContaining('dta') as string })
})

/** Returns every object that the runner or the GitOps engine would apply. */
function objectsOf(spec: ClusterSpec): readonly KubeObject[] {
  const { bundle, seed, engine } = blueprint(spec)
  const deployKey = { privateKey: 'k\n', publicKey: 'ssh-ed25519 AAAA' }
  const rendered = [...bundle, ...seed]
    .filter(([path]) => /\.ya?ml$/.test(path) && !/\/(kustomization|fleet)\.yaml$/.test(path))
    .flatMap(([, text]) => parseAllDocuments(text).map((document) => document.toJS() as KubeObject))
  return [
    ...rendered,
    ...engine.point,
    ...engineOf(spec.gitops.engine).credentials(spec, { deployKey, ageIdentity: 'AGE-SECRET-KEY-1X' }),
  ]
}

/** Applies an object with strict field validation, without storing it. */
async function dryRun(object: KubeObject): Promise<ApiResponse> {
  const root = `${object.apiVersion.includes('/') ? '/apis' : '/api'}/${object.apiVersion}`
  const discover = async (): Promise<Resource | undefined> => {
    const { resources = [] } = (await api.call('GET', root)).body as { resources?: Resource[] }
    return resources.find(({ kind, name }) => kind === object.kind && !name.includes('/'))
  }
  // A new CRD appears in discovery a moment after it is created.
  await expect.poll(discover, { timeout: DISCOVERY_TIMEOUT_MS, message: `${root} ${object.kind}` }).toBeDefined()
  const resource = (await discover())!
  const namespace = object.metadata.namespace ?? 'default'
  if (resource.namespaced) await api.call('POST', '/api/v1/namespaces', { metadata: { name: namespace } })
  const scope = resource.namespaced ? `/namespaces/${namespace}` : ''
  const query = 'fieldManager=slipway&force=true&dryRun=All&fieldValidation=Strict'
  return api.call('PATCH', `${root}${scope}/${resource.name}/${object.metadata.name}?${query}`, object, APPLY)
}
