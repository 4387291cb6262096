import { expect, test } from 'vitest'
import { dryRunClient } from '../../../../runner/clients/kube/dry-run.ts'
import { KubeApiError } from '../../../../runner/clients/kube/transport.ts'
import { dryRunObjects } from '../../../../runner/cluster/dry-run.ts'
import { Problem } from '../../../../src/core/base/problem.ts'
import type { Fields } from '../../../../src/core/base/records.ts'
import {
  type Applier,
  type ChangedObject,
  DRY_RUN_LIMITS,
  DryRunResult,
} from '../../../../src/core/model/previews/dry-run.ts'
import { argocd, change, configMap, deployment, FLUX, manifest } from '../../../support/changed-objects.ts'

const NEVER = new AbortController().signal
const HELM: Applier = { engine: 'flux', helm: true }
const LIVE = 'marker-of-a-live-value'

const served = (...kinds: string[]) => ({
  resources: kinds.map((kind) => ({ kind, name: `${kind.toLowerCase()}s`, namespaced: true, verbs: ['patch'] })),
})
const DISCOVERY: Readonly<Record<string, Fields>> = {
  '/api/v1': served('ConfigMap', 'Secret'),
  '/apis/apps/v1': served('Deployment'),
  '/apis/home.example/v1': served('Kettle'),
  '/apis/extension.example/v1': served('Kettle'),
  '/apis/apiregistration.k8s.io/v1/apiservices/v1.home.example': { spec: {} },
  '/apis/apiregistration.k8s.io/v1/apiservices/v1.extension.example': { spec: { service: { name: 'api' } } },
}

/** A transport that records every request, and gives each one that is not a GET the response of `respond`. */
function cluster(respond: (method: string) => readonly [number, Fields] = () => [200, { data: { LIVE } }]) {
  const requests: { method: string; url: URL }[] = []
  const client = dryRunClient('https://cluster.example', {
    async exchange(context) {
      const [method, url] = [context.getHttpMethod() as string, new URL(context.getUrl())]
      requests.push({ method, url })
      const found = DISCOVERY[url.pathname]
      const [status, body] = method === 'GET' ? [found === undefined ? 404 : 200, found ?? {}] : respond(method)
      return { status, warnings: [], body: Buffer.from(JSON.stringify(body)) }
    },
  })
  const lan = { kube: async () => ({ dryRuns: () => client }) }
  return {
    client,
    lan,
    requests,
    writes: () => requests.filter(({ method }) => method !== 'GET'),
    run: async (...changed: ChangedObject[]) => DryRunResult.parse(await dryRunObjects(lan, changed, NEVER)),
  }
}

test("every request that could write has dryRun=All and the engine's field manager", async () => {
  const { run, writes } = cluster((method) => [method === 'POST' ? 201 : 404, {}])
  const appliers = [FLUX, HELM, argocd(), argocd('ServerSideApply=true'), { engine: 'fleet', helm: false } as const]
  await run(...appliers.map((applier) => change(configMap('a'), undefined, applier)))
  expect(writes().map(({ method, url }) => `${method} ${url.search}`)).toEqual([
    'PATCH ?dryRun=All&fieldManager=kustomize-controller&force=true',
    'PATCH ?dryRun=All&fieldManager=helm-controller',
    'POST ?dryRun=All&fieldManager=helm-controller',
    'PATCH ?dryRun=All&fieldManager=argocd-controller',
    'POST ?dryRun=All&fieldManager=argocd-controller',
    'PATCH ?dryRun=All&fieldManager=argocd-controller&force=true',
    'PATCH ?dryRun=All&fieldManager=fleetagent',
    'POST ?dryRun=All&fieldManager=fleetagent',
  ])
})

const annotated = (key: string, value: string) => configMap('a', {}, { annotations: { [key]: value } })
const SECRET = manifest('v1', 'Secret', 'a')
const wrapping = (data: Fields) =>
  manifest('home.example/v1', 'Kettle', 'a', { spec: { manifest: { ...SECRET, data } } })

test.each<[string, ChangedObject]>([
  ['secret', change(SECRET)],
  ['secret', change(manifest('v1', 'List', 'a', { items: [SECRET] }))],
  ['secret', change(wrapping({}))],
  // The patch has only the value, without the kind.
  ['secret', change(wrapping({ password: 'b' }), wrapping({ password: 'a' }), HELM)],
  ['encrypted', change(manifest('home.example/v1', 'Kettle', 'a', { sops: {} }))],
  ['encrypted', change(configMap('a', { key: 'ENC[AES256_GCM,data:a]' }))],
  ['variable', change(configMap('a', { key: '${DOMAIN}' }))],
  ['approximate', { ...change(configMap('a')), approximate: true }],
  ['hook', change(annotated('helm.sh/hook', 'pre-upgrade'), undefined, HELM)],
  ['hook', change(annotated('argocd.argoproj.io/hook', 'PreSync'), undefined, argocd())],
  ['not-applied', change(annotated('kustomize.toolkit.fluxcd.io/ssa', 'IfNotPresent'), configMap('a'))],
  ['not-applied', change(annotated('kustomize.toolkit.fluxcd.io/reconcile', 'disabled'))],
  ...['', '..', '../secrets/a', 'a/status', 'a?dryRun=', 'a#', '%2e%2e'].flatMap((text): [string, ChangedObject][] => [
    ['name', change(configMap(text))],
    ['name', change(configMap('a', {}, { namespace: text || '.' }))],
    ['name', change(manifest(`${text}/v1`, 'ConfigMap', 'a'))],
  ]),
])('sends no request at all: %s (%#)', async (reason, object) => {
  const { run, requests } = cluster()
  expect(await run(object)).toMatchObject({ accepted: 0, findings: [{ outcome: 'unchecked', reason }] })
  expect(requests).toEqual([])
})

test.each([
  { kind: 'Secret', body: {} },
  { kind: 'ConfigMap', body: { items: [SECRET] } },
])('the client itself refuses a Secret in a $kind', async ({ kind, body }) => {
  const { client, requests } = cluster()
  const target = { apiVersion: 'v1', kind, name: 'a' }
  const { verdict } = await client({ verb: 'patch', manager: 'helm', target, body, manifests: [] }, NEVER)
  expect(verdict).toEqual({ outcome: 'unchecked', reason: 'secret' })
  expect(requests).toEqual([])
})

test('sends an object that only refers to a Secret, or whose script is not substituted', async () => {
  const referring = manifest('home.example/v1', 'Kettle', 'a', { spec: { from: { kind: 'Secret', name: 'a' } } })
  const script = change(configMap('a', { run: 'echo ${HOME}' }), undefined, argocd())
  expect(await cluster().run(change(referring), script)).toEqual({ accepted: 2, findings: [], omitted: 0 })
})

test('sends nothing to an extension API server', async () => {
  const { run, writes } = cluster()
  const { findings } = await run(change(manifest('extension.example/v1', 'Kettle', 'a')))
  expect(findings).toMatchObject([{ reason: 'aggregated' }])
  expect(writes()).toEqual([])
})

test.each([
  [`metadata.annotations[${LIVE}]`, ['metadata.annotations']],
  [`spec.${LIVE}.name`, ['spec']],
  [`spec.selector ${LIVE}`, ['spec']],
  ['spec.template.spec.containers[4711].image', ['spec.template.spec.containers']],
  ['metadata.annotations[example.org/a]', ['metadata.annotations[example.org/a]']],
  [LIVE, []],
])('cuts the field path %s where it leaves the manifest', async (field, fields) => {
  const { run } = cluster(() => [422, { message: LIVE, details: { causes: [{ field, message: LIVE }] } }])
  const { findings } = await run(change(deployment('a', { metadata: { annotations: { 'example.org/a': '' } } })))
  const object = { kind: 'Deployment', namespace: 'default', name: 'a' }
  expect(findings).toEqual([{ object, outcome: 'rejected', reason: 'invalid', fields }])
})

test.each([
  [403, 'configmaps "a" is forbidden: User "ada" cannot patch resource "configmaps"', 'unchecked', 'permission'],
  [403, 'user "ada" is attempting to grant RBAC permissions not currently held', 'unchecked', 'permission'],
  [401, 'Unauthorized', 'unchecked', 'permission'],
  [403, 'pods "a" is forbidden: error looking up service account default/a', 'unchecked', 'inconclusive'],
  [400, 'admission webhook "a.example" does not support dry run', 'unchecked', 'webhook'],
  [503, 'etcdserver: leader changed', 'unchecked', 'inconclusive'],
  [400, 'admission webhook "a.example" denied the request: no', 'rejected', 'policy'],
  [422, "ValidatingAdmissionPolicy 'a' with binding 'a' denied request: no", 'rejected', 'policy'],
  [403, 'configmaps "a" is forbidden: exceeded quota: a', 'rejected', 'quota'],
  [413, 'Request entity too large', 'rejected', 'too-large'],
])('%i %s is %s: %s', async (status, message, outcome, reason) => {
  const result = await cluster(() => [status, { message: `${message} ${LIVE}` }]).run(change(configMap('a')))
  expect(result.findings).toMatchObject([{ outcome, reason }])
  expect(JSON.stringify(result)).not.toContain(LIVE)
})

const TWO = [change(configMap('a')), change(configMap('b'))]

test('stops at the first request that gets no response', async () => {
  const { run, writes } = cluster(() => {
    throw new KubeApiError(0, 'connection refused')
  })
  expect((await run(...TWO)).findings).toMatchObject([{ reason: 'unreachable' }, { reason: 'unreachable' }])
  expect(writes()).toHaveLength(1)
})

test('a runner without credentials checks nothing', async () => {
  const kube = () => Promise.reject(new Problem({ code: 'kube.no-credentials', what: 'none', retry: 'never' }))
  expect((await dryRunObjects({ kube }, TWO, NEVER)).findings).toMatchObject(TWO.map(() => ({ reason: 'permission' })))
})

test('bounds the requests and the findings, and checks updates first', async () => {
  const { run, writes } = cluster()
  const excess = DRY_RUN_LIMITS.findings + 1
  const added = Array.from({ length: DRY_RUN_LIMITS.objects + excess - 1 }, (_, at) => change(configMap(`a-${at}`)))
  const result = await run(...added, change(configMap('updated', { a: 'b' }), configMap('updated')))
  expect(result).toMatchObject({ accepted: DRY_RUN_LIMITS.objects, omitted: 1 })
  expect(writes()).toHaveLength(DRY_RUN_LIMITS.objects)
  expect(writes()[0]?.url.pathname).toBe('/api/v1/namespaces/default/configmaps/updated')
})

test('keeps its findings when the time is up, and rejects when it is cancelled', async () => {
  const stop = new AbortController()
  const { lan } = cluster(() => {
    stop.abort()
    return [200, {}]
  })
  expect(await dryRunObjects(lan, TWO, NEVER, stop.signal)).toMatchObject({
    accepted: 1,
    findings: [{ reason: 'limit' }],
  })
  await expect(dryRunObjects(lan, TWO, stop.signal)).rejects.toMatchObject({ name: 'AbortError' })
})
