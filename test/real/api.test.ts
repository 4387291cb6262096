import { mkdtempSync, rmSync } from 'node:fs'
import { request } from 'node:https'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { parse } from 'yaml'
import { openLocalApi } from '../../lab/controllers/local-api.ts'
import { missingForLab, missingForArtifacts } from '../../lab/requirements.ts'
import { openNetwork } from '../../lab/network.ts'
import { etcd } from '../../lab/artifacts/etcd.ts'
import { kubernetes } from '../../lab/artifacts/kubernetes.ts'
import { ensureArtifacts } from '../../lab/artifacts/artifact.ts'
import { startedCluster } from '../unit/sim/kube-fixture.ts'
import { ARTIFACT_CACHE } from './artifact-cache.ts'
import { skipWithout } from './prerequisites.ts'

const lacking = missingForLab() ?? missingForArtifacts()

interface Answer {
  readonly status: number
  readonly body: unknown
}
type Call = (method: string, path: string, body?: unknown, type?: string) => Promise<Answer>

const APPLY = 'application/apply-patch+yaml'
const MERGE = 'application/merge-patch+json'
const OURS = '?fieldManager=slipway&force=true'

/** Calls an API server with a kubeconfig's certificate, at the address where it really listens. */
function callerOf(kubeconfig: string, host: string, port: number): Call {
  const { users, clusters } = parse(kubeconfig) as {
    users: { user: Record<string, string> }[]
    clusters: { cluster: Record<string, string> }[]
  }
  const pem = (text: string | undefined): Buffer => Buffer.from(text ?? '', 'base64')
  const trust = {
    cert: pem(users[0]?.user['client-certificate-data']),
    key: pem(users[0]?.user['client-key-data']),
    ca: pem(clusters[0]?.cluster['certificate-authority-data']),
    servername: 'kubernetes',
  }
  return (method, path, body, type = 'application/json') =>
    new Promise((resolve, reject) => {
      const headers = { accept: 'application/json', ...(body === undefined ? {} : { 'content-type': type }) }
      const sent = request({ host, port, method, path, headers, ...trust }, (response) => {
        const chunks: Buffer[] = []
        response.on('data', (chunk: Buffer) => chunks.push(chunk))
        response.on('end', () => {
          const text = Buffer.concat(chunks).toString('utf8')
          resolve({ status: response.statusCode ?? 0, body: text.startsWith('{') ? JSON.parse(text) : text })
        })
      })
      sent.on('error', reject)
      sent.end(body === undefined ? undefined : JSON.stringify(body))
    })
}

describe('a real kube-apiserver', skipWithout(lacking), () => {
  const parts = new AsyncDisposableStack()
  let real: Call
  let simulated: Call
  beforeAll(async () => {
    const artifacts = [kubernetes('1.36.3'), etcd('3.6.8')]
    const [kube, store] = await ensureArtifacts(ARTIFACT_CACHE, artifacts, (line) => console.log(line))
    const folder = parts.adopt(mkdtempSync('/var/tmp/slipway-api-'), (path) =>
      rmSync(path, { recursive: true, force: true }),
    )
    const network = parts.use(await openNetwork())
    const api = parts.use(
      await openLocalApi(network.gateway, folder, {
        etcd: join(store!.folder, 'etcd'),
        'kube-apiserver': join(kube!.folder, 'kube-apiserver'),
        'kube-controller-manager': join(kube!.folder, 'kube-controller-manager'),
      }),
    )
    real = callerOf(api.kubeconfig, api.host, api.port)
    const { cluster } = parts.use(await startedCluster())
    simulated = callerOf(
      cluster.kubeconfig('super-admin', `https://127.0.0.1:${cluster.loopbackPort}`),
      '127.0.0.1',
      cluster.loopbackPort,
    )
  })
  afterAll(() => parts.disposeAsync())

  test('describes the same groups and resources as the simulator', async () => {
    const wrong: string[] = []
    const groups = (await simulated('GET', '/apis')).body as { groups: { versions: { groupVersion: string }[] }[] }
    const served = groups.groups.flatMap(({ versions }) => versions.map(({ groupVersion }) => `/apis/${groupVersion}`))
    for (const path of ['/api/v1', ...served]) {
      const [there, here] = await Promise.all(
        [real, simulated].map(async (call) => resourcesOf((await call('GET', path)).body)),
      )
      for (const [name, resource] of here!) {
        // Additional verbs of the real server do not matter.
        for (const line of differences(there!.get(name), resource)) wrong.push(`${path} ${name}${line}`)
      }
    }
    expect(served.length).toBeGreaterThan(5)
    expect(wrong).toEqual([])
  })

  test("responds to the runner's requests as the simulator does", async () => {
    const wrong: string[] = []
    for (const { name, method, path, body, type, see = everything } of EXCHANGES) {
      const [there, here] = await Promise.all(
        [real, simulated].map(async (call) => {
          const answer = await call(method, path, body, type)
          return { status: answer.status, body: see(answer.body) }
        }),
      )
      for (const line of differences(there, here)) wrong.push(`${name}: ${line}`)
    }
    console.log(`${EXCHANGES.length} requests`)
    expect(wrong).toEqual([])
  })
})

function resourcesOf(body: unknown): ReadonlyMap<string, object> {
  const { resources } = body as {
    resources?: { name: string; namespaced: boolean; kind: string; singularName: string }[]
  }
  return new Map(
    (resources ?? []).map(({ name, namespaced, kind, singularName }) => [name, { namespaced, kind, singularName }]),
  )
}

interface Exchange {
  readonly name: string
  readonly method: string
  readonly path: string
  readonly body?: unknown
  readonly type?: string
  /** The part of the response to compare. */
  readonly see?: (body: unknown) => unknown
}

const everything = (body: unknown): unknown => plain(body)

/** Removes the fields that vary between clusters and over time. */
function plain(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(plain)
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(
    Object.entries(value).flatMap(([key, member]) => {
      if (['uid', 'resourceVersion', 'creationTimestamp', 'lastTransitionTime', 'managedFields', 'time'].includes(key))
        return []
      return [[key, plain(member)]]
    }),
  )
}

/** One line for each place where two values differ. */
function differences(real: unknown, simulated: unknown, place = ''): readonly string[] {
  if (isPlain(real) && isPlain(simulated)) {
    const keys = new Set([...Object.keys(real), ...Object.keys(simulated)])
    return [...keys].sort().flatMap((key) => differences(real[key], simulated[key], `${place}.${key}`))
  }
  const [a, b] = [real, simulated].map((value) => JSON.stringify(sorted(value)))
  return a === b ? [] : [`${place}: real ${a?.slice(0, 300)}, simulated ${b?.slice(0, 300)}`]
}

function sorted(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(sorted)
  if (!isPlain(value)) return value
  return Object.fromEntries(
    Object.keys(value)
      .sort()
      .map((key) => [key, sorted(value[key])]),
  )
}

function isPlain(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

const NS = '/api/v1/namespaces/lab'
const configMap = (name: string, data: object, namespace = 'lab') => ({
  apiVersion: 'v1',
  kind: 'ConfigMap',
  metadata: { name, namespace },
  data,
})
const definition = {
  apiVersion: 'apiextensions.k8s.io/v1',
  kind: 'CustomResourceDefinition',
  metadata: { name: 'things.lab.example' },
  spec: {
    group: 'lab.example',
    names: { kind: 'Thing', listKind: 'ThingList', plural: 'things', singular: 'thing' },
    scope: 'Namespaced',
    versions: [
      {
        name: 'v1',
        served: true,
        storage: true,
        subresources: { status: {} },
        schema: {
          openAPIV3Schema: {
            type: 'object',
            properties: {
              spec: {
                type: 'object',
                required: ['size'],
                properties: { size: { type: 'integer', minimum: 1 }, colour: { type: 'string', default: 'red' } },
              },
              status: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true },
            },
          },
        },
      },
    ],
  },
}
const thing = (name: string, spec: object) => ({
  apiVersion: 'lab.example/v1',
  kind: 'Thing',
  metadata: { name, namespace: 'lab' },
  spec,
})
const pod = (name: string, change: object = {}) => ({
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name, namespace: 'lab', labels: { app: 'lab' } },
  spec: { nodeSelector: { none: 'such' }, containers: [{ name: 'c', image: 'registry.k8s.io/pause:3.10' }] },
  ...change,
})
const deployment = {
  apiVersion: 'apps/v1',
  kind: 'Deployment',
  metadata: { name: 'd', namespace: 'lab' },
  spec: {
    selector: { matchLabels: { app: 'd' } },
    template: {
      metadata: { labels: { app: 'd' } },
      spec: { nodeSelector: { none: 'such' }, containers: [{ name: 'c', image: 'registry.k8s.io/pause:3.10' }] },
    },
  },
}
const specOnly = (body: unknown): unknown => plain((body as { spec?: unknown }).spec)
const names = (body: unknown): unknown => {
  const {
    items = [],
    kind,
    apiVersion,
    metadata,
  } = body as {
    items?: { metadata: { name: string }; kind?: string; apiVersion?: string }[]
    kind: string
    apiVersion: string
    metadata: { continue?: string; remainingItemCount?: number }
  }
  return {
    kind,
    apiVersion,
    items: items.map(({ metadata: { name }, ...rest }) => [name, rest.kind, rest.apiVersion]),
    more: (metadata.continue ?? '') !== '',
    left: metadata.remainingItemCount,
  }
}
const apply = (name: string, path: string, body: unknown, see?: Exchange['see']): Exchange => ({
  name,
  method: 'PATCH',
  path: `${path}${OURS}`,
  body,
  type: APPLY,
  ...(see === undefined ? {} : { see }),
})
const get = (name: string, path: string, see?: Exchange['see']): Exchange => ({
  name,
  method: 'GET',
  path,
  ...(see === undefined ? {} : { see }),
})
const merge = (name: string, path: string, body: unknown): Exchange => ({
  name,
  method: 'PATCH',
  path: `${path}?fieldManager=slipway`,
  body,
  type: MERGE,
})
const remove = (name: string, path: string): Exchange => ({ name, method: 'DELETE', path })

/** The real server's description of the resources in a group that the simulator knows. */
const EXCHANGES: readonly Exchange[] = [
  get('version', '/version', (body) => (body as { gitVersion: string }).gitVersion),
  get('no such group', '/apis/none.example/v1'),
  get('an object of a kind that is not there', '/apis/none.example/v1/namespaces/lab/things/x'),
  apply('namespace, new', '/api/v1/namespaces/lab', { apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'lab' } }),
  apply('ConfigMap, new', `${NS}/configmaps/a`, configMap('a', { one: '1' })),
  apply('ConfigMap, the same', `${NS}/configmaps/a`, configMap('a', { one: '1' })),
  apply('ConfigMap, a key less', `${NS}/configmaps/a`, configMap('a', { two: '2' })),
  get('ConfigMap', `${NS}/configmaps/a`),
  get('ConfigMap that is not there', `${NS}/configmaps/none`),
  merge('ConfigMap, a key more and one out', `${NS}/configmaps/a`, { data: { two: null, three: '3' } }),
  merge('ConfigMap that is not there, merged', `${NS}/configmaps/none`, { data: { a: 'b' } }),
  apply('a number for a string', `${NS}/configmaps/bad`, configMap('bad', { rev: 5 })),
  apply('a field that nobody knows', `${NS}/configmaps/bad`, { ...configMap('bad', {}), surprise: 1 }),
  apply('a namespace that is not there', '/api/v1/namespaces/nowhere/configmaps/a', configMap('a', {}, 'nowhere')),
  apply('another name than the path', `${NS}/configmaps/b`, configMap('c', {})),
  {
    name: 'apply without a manager',
    method: 'PATCH',
    path: `${NS}/configmaps/a`,
    body: configMap('a', {}),
    type: APPLY,
  },
  apply('a name that is none', `${NS}/configmaps/Bad_Name`, configMap('Bad_Name', {})),
  apply('Secret with stringData', `${NS}/secrets/s`, {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: 's', namespace: 'lab' },
    type: 'Opaque',
    stringData: { key: 'välue' },
  }),
  apply('Secret with another type', `${NS}/secrets/s`, {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: 's', namespace: 'lab' },
    type: 'kubernetes.io/ssh-auth',
    stringData: { 'ssh-privatekey': 'x' },
  }),
  apply('ssh-auth without its key', `${NS}/secrets/t`, {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: 't', namespace: 'lab' },
    type: 'kubernetes.io/ssh-auth',
    stringData: { other: 'x' },
  }),
  get('ConfigMaps, one a page', `${NS}/configmaps?limit=1`, names),
  get('Secrets by label', `${NS}/secrets?limit=500&labelSelector=tier%3Dcontrol-plane`, names),
  get('a label selector that is none', `${NS}/pods?limit=500&labelSelector=%3D%3D`),
  apply(
    'definition',
    '/apis/apiextensions.k8s.io/v1/customresourcedefinitions/things.lab.example',
    definition,
    specOnly,
  ),
  apply('Deployment', '/apis/apps/v1/namespaces/lab/deployments/d', deployment, specOnly),
  apply('Deployment whose selector changes', '/apis/apps/v1/namespaces/lab/deployments/d', {
    ...deployment,
    spec: {
      ...deployment.spec,
      selector: { matchLabels: { app: 'e' } },
      template: { ...deployment.spec.template, metadata: { labels: { app: 'e' } } },
    },
  }),
  apply('Deployment whose pods it does not select', '/apis/apps/v1/namespaces/lab/deployments/e', {
    ...deployment,
    metadata: { name: 'e', namespace: 'lab' },
    spec: { ...deployment.spec, selector: { matchLabels: { app: 'e' } } },
  }),
  {
    name: 'Pod',
    method: 'POST',
    path: `${NS}/pods`,
    body: pod('p'),
    see: (body) => (body as { spec: { nodeSelector: unknown } }).spec.nodeSelector,
  },
  get('Pods of a node', '/api/v1/pods?limit=500&fieldSelector=spec.nodeName%3Dno-such-node', names),
  get('Pods of a namespace', `${NS}/pods?limit=500&labelSelector=app%3Dlab`, names),
  get('Pods by a field that cannot be asked for', '/api/v1/pods?limit=500&fieldSelector=spec.image%3Dx'),
  {
    name: 'eviction of a pod that is not there',
    method: 'POST',
    path: `${NS}/pods/none/eviction`,
    body: { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name: 'none', namespace: 'lab' } },
  },
  {
    name: 'eviction',
    method: 'POST',
    path: `${NS}/pods/p/eviction`,
    body: { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name: 'p', namespace: 'lab' } },
  },
  apply('thing, new', '/apis/lab.example/v1/namespaces/lab/things/t', thing('t', { size: 2 })),
  apply('thing, too small', '/apis/lab.example/v1/namespaces/lab/things/u', thing('u', { size: 0 })),
  apply('thing, of another type', '/apis/lab.example/v1/namespaces/lab/things/u', thing('u', { size: 'big' })),
  apply('thing, without what it needs', '/apis/lab.example/v1/namespaces/lab/things/u', thing('u', {})),
  apply(
    'thing, with more than it knows',
    '/apis/lab.example/v1/namespaces/lab/things/v',
    thing('v', { size: 1, shape: 'x' }),
  ),
  merge('thing, merged', '/apis/lab.example/v1/namespaces/lab/things/t', {
    metadata: { annotations: { a: 'b' } },
    spec: { size: 3 },
  }),
  get('things', '/apis/lab.example/v1/namespaces/lab/things?limit=500', names),
  get('thing', '/apis/lab.example/v1/namespaces/lab/things/t'),
  remove('thing, gone', '/apis/lab.example/v1/namespaces/lab/things/t'),
  remove('ConfigMap, gone', `${NS}/configmaps/a`),
  remove('ConfigMap, gone already', `${NS}/configmaps/a`),
  apply(
    'Node',
    '/api/v1/nodes/lab-node',
    { apiVersion: 'v1', kind: 'Node', metadata: { name: 'lab-node', labels: { a: 'b' } } },
    (body) => plain((body as { metadata: unknown }).metadata),
  ),
  remove('Node, gone', '/api/v1/nodes/lab-node'),
  remove('Node, gone already', '/api/v1/nodes/lab-node'),
]
