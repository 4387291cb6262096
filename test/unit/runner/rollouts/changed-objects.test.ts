import { describe, expect, test } from 'vitest'
import { Problem } from '../../../../src/core/base/problem.ts'
import type { Rollout, ScopeUnit } from '../../../../src/core/model/rollout.ts'
import { APPS, commit, rollout, START, waiting } from '../../../support/watched-cluster.ts'
import { story } from './story.ts'

type Site = ReturnType<typeof story>

const DAY_AGO = START - 86_400_000
const CERTIFICATE = ['cert-manager.io/v1', 'Certificate'] as const
const JOB = ['batch/v1', 'Job'] as const
const at = (seconds: number): string => new Date(START + seconds * 1000).toISOString()
const mergedAt = (seconds: number, one: Rollout): Rollout => ({ ...one, since: at(seconds) })
const condition = (type: string, status: string, more: object = {}) => ({ conditions: [{ type, status, ...more }] })

/** A rollout that changes the object `one`, which the engine has applied. */
function changing([apiVersion, kind]: readonly [string, string], fields?: Record<string, unknown>): Site {
  const { scope, ...rest } = rollout(1, [`${kind} one`])
  const site = story({ ...rest, scope: { ...scope, objects: scope.objects.map((one) => ({ ...one, apiVersion })) } })
  site.applied(1)
  if (fields !== undefined) site.put(apiVersion, kind, 'default/one', fields)
  return site
}

const healthCheck = (site: Site, object: string, status: string): void =>
  site.failed(
    1,
    `health check failed after 5m: timeout waiting for: [${object} status: '${status}']`,
    'HealthCheckFailed',
  )

describe('objects other than workloads', () => {
  const route = ['gateway.networking.k8s.io/v1', 'HTTPRoute'] as const
  const [claim, service] = [['v1', 'PersistentVolumeClaim'] as const, ['v1', 'Service'] as const]
  const machine = ['kubevirt.io/v1', 'VirtualMachine'] as const
  const balancer = { type: 'LoadBalancer' }

  test.each([
    ['BackoffLimitExceeded', 0, JOB, { status: condition('Failed', 'True', { reason: 'BackoffLimitExceeded' }) }],
    ['DoesNotExist', 600, CERTIFICATE, { status: condition('Ready', 'False', { reason: 'DoesNotExist' }) }],
    ['BadSpec', 90, CERTIFICATE, { status: condition('Stalled', 'True', { reason: 'BadSpec' }) }],
    [
      'NotObserved',
      600,
      CERTIFICATE,
      { metadata: { generation: 2 }, status: condition('Ready', 'True', { observedGeneration: 1 }) },
    ],
    [
      'BackendNotFound',
      300,
      route,
      { status: { parents: [condition('ResolvedRefs', 'False', { reason: 'BackendNotFound' })] } },
    ],
    ['ClaimNotBound', 300, claim, { spec: { storageClassName: 'missing' }, status: { phase: 'Pending' } }],
    ['NotReady', 600, ['v1', 'Pod'] as const, { status: { phase: 'Pending' } }],
    ['NoAddress', 300, service, { spec: balancer }],
  ])('%s fails after %i s', async (reason, seconds, kind, fields) => {
    const site = changing(kind, fields)
    const before = seconds === 0 ? ['watching'] : await site.states(seconds - 5)
    expect([before, await site.watch(0)]).toMatchObject([['watching'], [{ state: 'failed', faults: [{ reason }] }]])
  })

  test.each([
    [JOB, { status: condition('Complete', 'True') }, undefined],
    [CERTIFICATE, { status: condition('Ready', 'True') }, undefined],
    [route, { status: { parents: [condition('Accepted', 'True')] } }, undefined],
    [service, { spec: balancer, status: { loadBalancer: { ingress: [{ ip: '192.0.2.1' }] } } }, undefined],
    [service, {}, 'OnlyApplied'],
    [CERTIFICATE, {}, 'OnlyApplied'],
    [machine, { spec: { runStrategy: 'Halted' }, status: condition('Ready', 'False') }, 'OnlyApplied'],
    [machine, { spec: { running: false }, status: condition('Ready', 'False') }, 'OnlyApplied'],
    [claim, { spec: { storageClassName: 'local' }, status: { phase: 'Pending' } }, 'OnlyApplied'],
    [JOB, undefined, 'NotFound'],
  ])('%j with %j is healthy, and unproven: %s', async (kind, fields, reason) => {
    const site = changing(kind, fields)
    site.put('storage.k8s.io/v1', 'StorageClass', '/local', { volumeBindingMode: 'WaitForFirstConsumer' })
    const [result] = await site.watch(120)
    expect([result?.state, result?.unproven?.[0]?.reason]).toEqual(['healthy', reason])
  })

  test('a controller has time to write its first status', async () => {
    expect(await changing(CERTIFICATE, {}).states(60)).toEqual(['watching'])
  })

  test('an object that was not ready before the commit blocks it', async () => {
    const site = changing(CERTIFICATE, { status: condition('Ready', 'False', { lastTransitionTime: at(-3600) }) })
    expect(await site.states(600)).toEqual(['blocked'])
  })

  test.each([
    ['kube.forbidden', { state: 'healthy', unproven: [{ reason: 'Forbidden' }] }],
    ['kube.unreachable', { state: 'watching', faults: [{ reason: 'Unreadable' }] }],
  ])('%s for one kind gives %j', async (code, expected) => {
    const site = changing(CERTIFICATE)
    const read = { ...site.kube }
    site.kube.get = (ref) =>
      ref.kind === 'Certificate' ? Promise.reject(new Problem({ code, what: 'no', retry: 'later' })) : read.get(ref)
    expect(await site.watch(900)).toMatchObject([expected])
  })

  test('a Secret is never read', async () => {
    const site = changing(['v1', 'Secret'], {})
    const read = { ...site.kube }
    const kinds: string[] = []
    site.kube.get = (ref) => (kinds.push(ref.kind), read.get(ref))
    expect(await site.states(0)).toEqual(['healthy'])
    expect(kinds).not.toContain('Secret')
  })

  test('a failed Job has not recovered when its TTL removes it', async () => {
    const site = changing(JOB, { status: condition('Failed', 'True') })
    await site.watch(0)
    site.remove('Job default/one')
    expect(await site.states(300)).toEqual(['failed'])
    site.merge(mergedAt(300, rollout(2, ['Job one'])))
    expect(await site.states(30)).toEqual(['failed', 'watching'])
    site.applied(2)
    expect(await site.states(130)).toEqual(['healthy', 'healthy'])
  })

  test('a fault without a timestamp is not due to a commit that was merged after it was seen', async () => {
    const site = changing(service, { spec: balancer })
    await site.watch(200)
    site.merge(mergedAt(200, rollout(2, ['Service one'])))
    site.applied(2)
    expect(await site.states(600)).toMatchObject({ 0: 'failed' })
  })
})

describe("the engine's health checks", () => {
  test.each([
    ['a changed object that reports nothing', CERTIFICATE, {}, 'Certificate/default/one', 'Failed', 'failed'],
    [
      'a timeout of an unready object',
      CERTIFICATE,
      { status: condition('Ready', 'False') },
      'Certificate/default/one',
      'InProgress',
      'failed',
    ],
    [
      'a timeout of an object that is ready now',
      CERTIFICATE,
      { status: condition('Ready', 'True') },
      'Certificate/default/one',
      'InProgress',
      'healthy',
    ],
    ['a timeout of a running Job', JOB, {}, 'Job/default/one', 'InProgress', 'watching'],
    ['an object of another commit', CERTIFICATE, {}, 'Job/default/other', 'Failed', 'healthy'],
  ])('%s', async (_, kind, fields, object, status, state) => {
    const site = changing(kind, fields)
    healthCheck(site, object, status)
    expect(await site.states(120)).toEqual([state])
  })

  function argocd(objects: readonly string[], status: object): Site {
    const { scope, ...rest } = rollout(1, objects, [{ ...APPS, kind: 'Application', namespace: 'argocd' }])
    const changed = scope.objects.map((one) => (one.kind === 'Widget' ? { ...one, apiVersion: 'example.org/v1' } : one))
    const site = story({ ...rest, scope: { ...scope, objects: changed, engine: 'argocd' } })
    site.deployment('web')
    site.put('example.org/v1', 'Widget', 'default/one')
    site.put('argoproj.io/v1alpha1', 'Application', 'argocd/apps', {
      spec: { destination: { name: 'in-cluster' }, syncPolicy: { automated: {} } },
      status,
    })
    return site
  }

  test.each([1, 2])('a failed hook fails the commit, also once Argo CD has compared commit %i', async (compared) => {
    const hook = { kind: 'Job', namespace: 'default', name: 'smoke', hookType: 'PostSync', hookPhase: 'Failed' }
    const site = argocd(['Deployment web'], {
      sync: { status: 'Synced', revision: commit(compared) },
      operationState: { phase: 'Failed', syncResult: { revision: commit(1), resources: [hook] } },
    })
    expect(await site.watch(200)).toMatchObject([{ state: 'failed', faults: [{ reason: 'HookFailed' }] }])
  })

  test.each([
    ['Widget one', 10, 'failed'],
    ['Widget one', -3600, 'healthy'],
    ['Deployment web', 10, 'healthy'],
  ])('a change of %s in an Application that degrades after %i s is %s', async (object, seconds, state) => {
    const health = { status: 'Degraded', lastTransitionTime: at(seconds) }
    const site = argocd([object], { sync: { status: 'Synced', revision: commit(1) }, health })
    expect(await site.states(120)).toEqual([state])
  })

  test('a webhook that is down for an object of another kind blocks the commit', async () => {
    const site = story(rollout(1, ['Deployment web']))
    site.failed(1, 'Certificate/default/old dry-run failed (InternalError): failed calling webhook "x"')
    expect(await site.watch(90)).toMatchObject([{ state: 'blocked' }])
  })
})

/** A container that has just crashed and waits for its next start. */
const crashed = (site: Site, restartCount: number, pause = '20s') => ({
  ready: false,
  restartCount,
  state: { waiting: { reason: 'CrashLoopBackOff', message: `back-off ${pause} restarting failed container` } },
  lastState: { terminated: { exitCode: 1, startedAt: site.ago(2), finishedAt: site.ago(1) } },
})

describe('a changed ConfigMap', () => {
  const OLD_POD = { createdAt: DAY_AGO, mounts: 'settings' }
  function configured(...rollouts: readonly Rollout[]): Site {
    const site = story(...rollouts)
    site.applied(9)
    site.deployment('web', OLD_POD)
    return site
  }
  const SETTINGS = ['ConfigMap settings']

  test.each([
    [DAY_AGO, 'NotRestarted'],
    [START + 5_000, undefined],
  ])(
    'is watched in a workload that Git does not list, and says whether a pod has started with it',
    async (createdAt, reason) => {
      const site = configured(rollout(1, SETTINGS))
      site.deployment('web', { mounts: 'settings-5bh6f42kcm', createdAt })
      expect(await site.states(110)).toEqual(['watching'])
      const [result] = await site.watch(10)
      expect([result?.state, result?.unproven?.[0]?.reason]).toEqual(['healthy', reason])
    },
  )

  test('is proven by the pods of a new template, even if the engine was quicker than the app', async () => {
    const site = configured(rollout(1, [...SETTINGS, 'Deployment web']))
    site.deployment('web', { mounts: 'settings', createdAt: START - 5_000 })
    await site.states(110)
    const [result] = await site.watch(10)
    expect([result?.state, result?.unproven]).toEqual(['healthy', undefined])
  })

  test('lists its namespace once, and then costs the same among 200 apps as among 20', async () => {
    const costs = []
    for (const apps of [20, 200]) {
      const site = configured(rollout(1, SETTINGS))
      for (let index = 0; index < apps; index += 1) site.deployment(`app-${index}`)
      await site.watch(120)
      costs.push([site.cost.requests, site.cost.objects - apps])
    }
    expect(costs[0]).toEqual(costs[1])
  })

  test('fails when an old pod reloads it and crashes, and blocks the merges before and after it', async () => {
    const site = configured(mergedAt(-30, rollout(1, ['Deployment web'])), rollout(2, SETTINGS))
    await site.watch(40)
    site.deployment('web', { ...OLD_POD, container: crashed(site, 1) })
    await site.watch(10)
    site.merge(mergedAt(55, rollout(3, ['Deployment web pods'])))
    site.merge(mergedAt(56, rollout(4, SETTINGS)))
    await site.watch(20)
    site.deployment('web', { ...OLD_POD, container: crashed(site, 3) })
    const results = await site.watch(1000)
    expect(results.map(({ state, by }) => by ?? state)).toEqual([commit(2), 'failed', commit(2), commit(2)])
  })

  test('is not the cause of a crash while the engine has yet to apply it', async () => {
    const site = configured(rollout(1, SETTINGS), mergedAt(5, rollout(2, SETTINGS)))
    site.applied(1)
    await site.watch(30)
    site.deployment('web', { ...OLD_POD, container: crashed(site, 3) })
    expect(await site.states(10)).toEqual(['failed', 'watching'])
  })

  test.each([
    [3, '40s', 'failed'],
    [30, '40s', 'failed'],
    [30, '5m0s', 'blocked'],
  ])('first seen a minute later with %i restarts and a pause of %s is %s', async (restarts, pause, state) => {
    const site = configured(mergedAt(-60, rollout(1, SETTINGS)))
    site.deployment('web', { ...OLD_POD, container: crashed(site, restarts, pause) })
    await site.watch(200)
    site.deployment('web', { ...OLD_POD, container: crashed(site, restarts + 1, pause) })
    expect(await site.states(0)).toEqual([state])
  })

  test("that repairs a crash loop is not blocked while the kubelet's pause lasts", async () => {
    const site = configured(rollout(1, SETTINGS))
    site.deployment('web', { ...OLD_POD, container: crashed(site, 30, '5m0s') })
    expect(await site.states(280)).toEqual(['watching'])
    site.deployment('web', OLD_POD)
    expect(await site.states(120)).toEqual(['healthy'])
  })

  test.each([
    [30, 'blocked'],
    [0, 'failed'],
  ])('a crashing new pod beside an old one with %i restarts is %s', async (restarts, state) => {
    const site = story(rollout(1, ['Deployment web']))
    site.applied(1)
    site.deployment('web', { container: crashed(site, 3) })
    site.put('v1', 'Pod', 'default/web-1-x', {
      metadata: { labels: { app: 'web' }, creationTimestamp: new Date(DAY_AGO).toISOString() },
      status: { containerStatuses: [crashed(site, restarts, '5m0s')] },
    })
    expect(await site.states(120)).toEqual([state])
  })

  test('a commit that leaves the pods alone is not the cause of their crash', async () => {
    const site = configured(rollout(1, ['Deployment web pods']))
    await site.watch(30)
    site.deployment('web', { ...OLD_POD, container: crashed(site, 3) })
    expect(await site.watch(60)).toMatchObject([{ state: 'blocked' }])
  })
})

describe('an app that crashes while its database starts', () => {
  async function untilDatabaseIsReady(): Promise<Site> {
    const site = story(rollout(1, ['Deployment app', 'Deployment db']))
    site.applied(1)
    site.deployment('db', waiting('ContainerCreating'))
    site.deployment('app', { container: crashed(site, 4) })
    expect(await site.states(200)).toEqual(['watching'])
    site.deployment('db')
    expect(await site.states(100)).toEqual(['watching'])
    return site
  }

  test('is healthy if its next start works', async () => {
    const site = await untilDatabaseIsReady()
    const state = { running: { startedAt: site.ago() } }
    site.deployment('app', { container: { ...crashed(site, 5), ready: true, state } })
    expect([await site.states(60), await site.states(200)]).toEqual([['watching'], ['healthy']])
  })

  test('fails if it crashes again', async () => {
    const site = await untilDatabaseIsReady()
    site.deployment('app', { container: crashed(site, 5) })
    expect(await site.states(0)).toEqual(['failed'])
  })
})

describe('a StatefulSet', () => {
  /** Each pod is `new` or `old`, and may be `starting` or `broken`. */
  function statefulSet(site: Site, pods: readonly string[], spec: object = {}): void {
    const count = (test: RegExp): number => pods.filter((pod) => test.test(pod)).length
    site.put('apps/v1', 'StatefulSet', 'default/db', {
      spec: { replicas: pods.length, selector: { matchLabels: { app: 'db' } }, ...spec },
      status: {
        observedGeneration: 1,
        replicas: pods.length,
        updatedReplicas: count(/^new/),
        availableReplicas: count(/^\w+$/),
        updateRevision: 'new',
      },
    })
    for (const [index, pod] of pods.entries()) {
      const [revision, state] = pod.split(' ')
      site.put('v1', 'Pod', `default/db-${index}`, {
        metadata: {
          labels: { app: 'db', 'controller-revision-hash': revision },
          ownerReferences: [{ kind: 'StatefulSet', name: 'db' }],
        },
        status: {
          conditions: [
            { type: 'Ready', status: state === undefined ? 'True' : 'False' },
            {
              type: 'PodScheduled',
              status: state === 'unbound' ? 'False' : 'True',
              message: 'pod has unbound immediate PersistentVolumeClaims',
            },
          ],
          containerStatuses: state === 'broken' ? [waiting('ImagePullBackOff').container] : [],
        },
      })
    }
  }
  function changed(): Site {
    const site = story(rollout(1, ['StatefulSet db']))
    site.applied(9)
    return site
  }

  test("gets a new deadline with each ready pod, whatever the engine's timeout says", async () => {
    const site = changed()
    healthCheck(site, 'StatefulSet/default/db', 'InProgress')
    statefulSet(site, ['old', 'new starting'])
    await site.watch(500)
    statefulSet(site, ['new starting', 'new'])
    expect([await site.states(500), await site.states(100)]).toEqual([['watching'], ['failed']])
  })

  test.each([
    ['OnDelete', { type: 'OnDelete' }],
    ['Partitioned', { rollingUpdate: { partition: 1 } }],
  ])('is not applied with %s until a pod has the template', async (reason, updateStrategy) => {
    const site = changed()
    statefulSet(site, ['old'], { updateStrategy })
    expect(await site.watch(900)).toMatchObject([{ state: 'not-applied', faults: [{ reason }] }])
    statefulSet(site, ['new'], { updateStrategy })
    expect(await site.states(120)).toEqual(['healthy'])
  })

  test('that keeps a broken pod after a revert blocks the revert', async () => {
    const site = changed()
    statefulSet(site, ['new broken'])
    await site.watch(60)
    site.merge(rollout(2, ['StatefulSet db']))
    statefulSet(site, ['old broken'])
    expect(await site.watch(60)).toMatchObject([
      { state: 'failed' },
      { state: 'blocked', by: commit(1), faults: [{ reason: 'StuckPod' }] },
    ])
  })

  test('names a claim that does not bind', async () => {
    const site = changed()
    statefulSet(site, ['new unbound'])
    expect(await site.watch(300)).toMatchObject([{ state: 'failed', faults: [{ reason: 'ClaimNotBound' }] }])
  })
})

test('a paused Deployment has not applied its new template', async () => {
  const site = story(rollout(1, ['Deployment web']))
  site.applied(1)
  site.put('apps/v1', 'Deployment', 'default/web', {
    spec: { paused: true },
    status: { observedGeneration: 1, replicas: 1, availableReplicas: 1 },
  })
  expect(await site.watch(900)).toMatchObject([{ state: 'not-applied', faults: [{ reason: 'Paused' }] }])
})

describe('charts', () => {
  const WIKI: ScopeUnit = {
    kind: 'HelmRelease',
    namespace: 'default',
    name: 'wiki',
    followsGit: false,
    opaque: true,
    indirect: true,
  }
  const release = (site: Site): void =>
    site.put('helm.toolkit.fluxcd.io/v2', 'HelmRelease', 'default/wiki', {
      spec: { chartRef: { kind: 'OCIRepository', name: 'wiki' } },
      status: {
        observedGeneration: 1,
        ...condition('Ready', 'True'),
        history: [{ lastDeployed: at(-3600), ociDigest: 'sha256:aa' }],
      },
    })
  const source = (site: Site, generation: number, status: object): void =>
    site.put('source.toolkit.fluxcd.io/v1', 'OCIRepository', 'default/wiki', {
      metadata: { generation },
      status: { observedGeneration: 1, artifact: { revision: 'v1@sha256:aa' }, ...status },
    })
  const repointed = (number: number): Rollout => rollout(number, ['OCIRepository wiki'], [APPS, { ...WIKI, parent: 0 }])

  test('a version that does not exist fails, and its revert needs no upgrade', async () => {
    const site = story(repointed(1))
    site.applied(1)
    release(site)
    source(site, 2, condition('Ready', 'False', { reason: 'OCIArtifactPullFailed' }))
    expect(await site.watch(100)).toMatchObject([
      { state: 'failed', faults: [{ object: 'OCIRepository default/wiki' }] },
    ])
    site.merge(repointed(2))
    site.applied(2)
    source(site, 3, { observedGeneration: 3, ...condition('Ready', 'True') })
    expect(await site.states(20)).toEqual(['healthy', 'healthy'])
  })
})
