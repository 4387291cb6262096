import { expect, test } from 'vitest'
import type { KubeApi } from '../../../runner/clients/kube-api.ts'
import type { Lan } from '../../../runner/lan/lan.ts'
import type { Diagnosis } from '../../../runner/workflows/diagnose/check.ts'
import { certificates } from '../../../runner/workflows/diagnose/checks/certificates.ts'
import { engineSync } from '../../../runner/workflows/diagnose/checks/engine-sync.ts'
import { gpus } from '../../../runner/workflows/diagnose/checks/gpus.ts'
import { sops } from '../../../runner/workflows/diagnose/checks/sops.ts'
import { componentHealth } from '../../../runner/workflows/observe/components.ts'
import { readHealth } from '../../../runner/workflows/observe/health.ts'
import { listPods } from '../../../runner/workflows/observe/pods.ts'
import { argocd } from '../../../argocd/index.ts'
import { flux } from '../../../flux/index.ts'
import type { KubeObject } from '../../../src/core/model/component.ts'
import type { HostFacts } from '../../../src/core/model/facts.ts'
import { clusterText, parsed } from './vm-site.ts'
import { kubeadm } from '../../../runner/distributions/kubeadm/index.ts'
import { statusFrom } from '../../support/engine-status.ts'

const spec = parsed(
  clusterText().replace(
    '{ engine: flux }',
    '{ engine: flux, secrets: { sops: true } }\n  components: { local-path: {} }',
  ),
)
const lan = {
  spec,
  distribution: kubeadm,
  engine: flux,
  clock: { now: () => Date.parse('2027-01-01') },
} as unknown as Lan

const object = (kind: string, namespace: string, name: string, fields: object): KubeObject => ({
  apiVersion: 'v1',
  kind,
  metadata: { namespace, name },
  ...fields,
})

function kubeWith(...objects: readonly KubeObject[]): KubeApi {
  const reads: Pick<KubeApi, 'get' | 'list' | 'apiVersions'> = {
    apiVersions: async () => [],
    list: async (_, kind) => objects.filter((one) => one.kind === kind),
    get: async ({ kind, name }) => objects.find((one) => one.kind === kind && one.metadata.name === name),
  }
  return reads as KubeApi
}

function diagnosis(host: Partial<HostFacts>, kube?: KubeApi): Diagnosis {
  return {
    lan,
    members: [
      { machine: spec.machines[0]!, host: { reachable: true, kubeadm: 'this-cluster', ...host }, node: undefined },
    ],
    api: kube && { lan, kube, signal: new AbortController().signal, progress: () => undefined },
    gitops: undefined,
  }
}

const waiting = (reason: string) => ({ name: 'a', restartCount: 3, state: { waiting: { reason } } })
const running = { name: 'a', restartCount: 0, state: { running: {} } }

test.each([
  ['CrashLoopBackOff', false, { phase: 'Running', containerStatuses: [waiting('CrashLoopBackOff')] }],
  ['Init:0/1', false, { phase: 'Pending', initContainerStatuses: [running] }],
  ['Init:ErrImagePull', false, { phase: 'Pending', initContainerStatuses: [waiting('ErrImagePull')] }],
  ['Evicted', false, { phase: 'Failed', reason: 'Evicted' }],
  ['Completed', true, { phase: 'Succeeded' }],
])('reports the pod status %s', async (status, healthy, reported) => {
  expect(await listPods(kubeWith(object('Pod', 'default', 'web', { status: reported })))).toMatchObject([
    { status, healthy },
  ])
})

test.each([
  ['Terminated', 'ReplicaSet', true],
  ['NodeShutdown', 'ReplicaSet', true],
  ['Evicted', 'ReplicaSet', false],
  ['Terminated', 'Job', false],
  ['Terminated', undefined, false],
])('a pod that failed with %s and belongs to a %s has healthy: %s', async (reason, kind, healthy) => {
  const metadata = { namespace: 'default', name: 'web', ownerReferences: kind && [{ kind, name: 'web' }] }
  const pod = object('Pod', '', '', { metadata, status: { phase: 'Failed', reason } })
  expect(await listPods(kubeWith(pod))).toMatchObject([{ status: reason, healthy }])
})

const minutesAgo = (minutes: number) => new Date(lan.clock.now() - minutes * 60_000).toISOString()

test.each([
  ['keeps failing', { restartCount: 5, runningFor: 0, ranFor: 1 }, ['Restarting']],
  ['has failed once', { restartCount: 1, runningFor: 0, ranFor: 1 }, []],
  ['has recovered', { restartCount: 5, runningFor: 10, ranFor: 1 }, []],
  ["was restarted by its node's weekly reboots", { restartCount: 5, runningFor: 0, ranFor: 10_000 }, []],
])('the dashboard lists a ready pod whose container %s: %j as %j', async (_, history, listed) => {
  const { restartCount, runningFor, ranFor } = history
  const terminated = { exitCode: 1, startedAt: minutesAgo(runningFor + ranFor), finishedAt: minutesAgo(runningFor) }
  const state = { running: { startedAt: minutesAgo(runningFor) } }
  const status = {
    phase: 'Running',
    conditions: [{ type: 'Ready', status: 'True' }],
    containerStatuses: [{ name: 'a', ready: true, restartCount, state, lastState: { terminated } }],
  }
  const kube = kubeWith(object('Pod', 'default', 'web', { status }))
  const health = await readHealth({ ...lan, kube: async () => kube })
  expect(health.unhealthyPods.map((pod) => pod.status)).toEqual(listed)
  expect(await listPods(kube)).toMatchObject([{ status: 'Running', healthy: true }])
})

const attempt = (job: string, minute: number, phase: string, namespace = 'db', annotations = {}): KubeObject => {
  const metadata = {
    namespace,
    name: `${job}-${minute}`,
    annotations,
    creationTimestamp: `2027-01-01T00:0${minute}:00Z`,
    ownerReferences: [{ kind: 'Job', name: job }],
  }
  return object('Pod', namespace, '', { metadata, status: { phase } })
}

test.each([
  ['a retry has succeeded', true, attempt('dump-29971601', 2, 'Succeeded')],
  ["the CronJob's next Job has succeeded", true, attempt('dump-29973041', 2, 'Succeeded')],
  ['a manual run has succeeded', true, attempt('dump-manual-my4j3d6v', 2, 'Succeeded')],
  ['a retry is running', false, attempt('dump-29971601', 2, 'Running')],
  ['only an earlier Job has succeeded', false, attempt('dump-29970161', 0, 'Succeeded')],
  ['another CronJob has succeeded', false, attempt('other-29971601', 2, 'Succeeded')],
  ['a Job in another namespace has succeeded', false, attempt('dump-29971601', 2, 'Succeeded', 'other')],
  [
    'another index has succeeded',
    false,
    attempt('dump-29971601', 2, 'Succeeded', 'db', { 'batch.kubernetes.io/job-completion-index': '1' }),
  ],
])('if %s, the failed pod of a Job has healthy: %s', async (_, healthy, other) => {
  const pods = await listPods(kubeWith(attempt('dump-29971601', 1, 'Failed'), other))
  expect(pods.find(({ status }) => status === 'Failed')).toMatchObject({ healthy })
})

const failing = (name: string, message: string): KubeObject =>
  object('Kustomization', 'flux-system', name, {
    spec: { decryption: {}, sourceRef: { kind: 'GitRepository', name: flux.watched(spec)[0]!.name } },
    status: { conditions: [{ type: 'Ready', status: 'False', reason: 'BuildFailed', message }] },
  })

test('tells degraded, missing and failed components apart', async () => {
  const dns = object('Deployment', 'kube-system', 'coredns', { spec: { replicas: 2 }, status: { readyReplicas: 1 } })
  const source = object('GitRepository', 'flux-system', flux.watched(spec)[0]!.name, {})
  const states = async (...objects: readonly KubeObject[]) =>
    Object.fromEntries((await componentHealth(lan, kubeWith(...objects))).map(({ name, state }) => [name, state]))
  expect(await states(source, dns)).toMatchObject({ kubernetes: 'degraded', 'local-path': 'missing' })
  expect(await states(source, failing('local-path', 'no'))).toMatchObject({
    kubernetes: 'healthy',
    'local-path': 'failed',
  })
  const waiting = object('Kustomization', 'flux-system', 'local-path', {
    status: { conditions: [{ type: 'Ready', status: 'False', reason: 'DependencyNotReady', message: 'waiting' }] },
  })
  expect(await states(source, waiting)).toMatchObject({ 'local-path': 'degraded' })
})

test('a failing workload does not degrade the other components of its namespace', async () => {
  const components = '{ engine: flux }\n  components: { metrics-server: { insecureKubeletTls: true } }'
  const shared = { ...lan, spec: parsed(clusterText().replace('{ engine: flux }', components)) }
  const release = object('HelmRelease', 'flux-system', 'metrics-server', {
    status: { conditions: [{ type: 'Ready', status: 'True' }] },
  })
  const degradedBy = async (name: string, labels: object) => {
    const fields = { metadata: { name, namespace: 'kube-system', labels }, spec: { replicas: 1 } }
    const health = await componentHealth(shared, kubeWith(release, object('Deployment', 'kube-system', name, fields)))
    return health.filter(({ state }) => state === 'degraded').map((one) => one.name)
  }
  expect(await degradedBy('coredns', {})).toEqual(['kubernetes'])
  expect(await degradedBy('metrics', { 'helm.toolkit.fluxcd.io/name': 'metrics-server' })).toEqual(['metrics-server'])
})

test.each([
  ['problem', 'decryption failed for db: cannot get sops data key'],
  ['warning', 'path not found'],
])('the SOPS check gives a %s for "%s"', async (state, message) => {
  expect(await sops(diagnosis({}, kubeWith(failing('apps', message))))).toMatchObject([{ about: 'SOPS', state }])
})

test('a missing bundle is a failure that names `slipway render`', async () => {
  const message =
    'kustomization path not found: stat /tmp/kustomization-1/clusters/home/gitops: no such file or directory'
  const root = object('Kustomization', 'flux-system', 'flux-system', {
    status: { conditions: [{ type: 'Ready', status: 'False', reason: 'ArtifactFailed', message }] },
  })
  const gitops = { engine: 'flux', status: statusFrom(flux, [root])! } as const
  expect(await engineSync({ ...diagnosis({}, kubeWith()), gitops })).toMatchObject([
    { state: 'problem', remedy: expect.stringContaining('slipway render home') },
  ])
})

test('the sync check names the remedy for a rejected deploy key', async () => {
  const gitops = { engine: 'flux', status: { state: 'failed', message: 'unable to authenticate' } } as const
  expect(await engineSync({ ...diagnosis({}, kubeWith()), gitops })).toMatchObject([
    { state: 'problem', remedy: expect.stringContaining('slipway keys rotate home') },
  ])
})

test.each([
  [{ certificatesUntil: '2027-06-01' }, ['fine']],
  [{ certificatesUntil: '2027-01-10' }, ['warning']],
  [{ certificatesUntil: '2026-12-01', authoritiesUntil: '2027-06-01' }, ['problem', 'warning']],
])('rates the certificate expiry %o', async (host, states) => {
  expect((await certificates(diagnosis(host))).map(({ state }) => state)).toEqual(states)
})

test('quotes nvidia-smi when the driver does not work', async () => {
  const stdout = 'device=1c03\nfailure=Driver/library version mismatch\nend=yes\n'
  const remote = { run: async () => ({ exit: 0, stdout, stderr: '' }) }
  const broken = { ...diagnosis({ gpu: { devices: ['1c03'] } }), lan: { ...lan, remote } as unknown as Lan }
  expect(await gpus(broken)).toMatchObject([{ state: 'problem', what: expect.stringContaining('version mismatch') }])
})

test('an Application that is not synced degrades its component, although no workload of it is unready', async () => {
  const text = clusterText().replace('{ engine: flux }', '{ engine: argocd }\n  components: { local-path: {} }')
  const status = { sync: { status: 'OutOfSync' }, health: { status: 'Missing' } }
  const kube = kubeWith(object('Application', 'argocd', 'local-path', { status }))
  expect(await componentHealth({ ...lan, spec: parsed(text), engine: argocd }, kube)).toContainEqual(
    expect.objectContaining({ name: 'local-path', state: 'degraded' }),
  )
})
