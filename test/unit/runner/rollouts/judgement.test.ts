import { describe, expect, test } from 'vitest'
import type { Rollout, ScopeUnit } from '../../../../src/core/model/rollout.ts'
import { APPS, commit, rollout, START, waiting } from '../../../support/watched-cluster.ts'
import { story } from './story.ts'

const WEB = 'Deployment web'
const IMMUTABLE =
  'Deployment/default/web dry-run failed (Invalid): Deployment.apps "web" is invalid: spec.selector: Invalid value: {"app":"hunter2"}: field is immutable'
const NO_CRD = 'Widget/default/one dry-run failed: no matches for kind "Widget" in version "example.org/v1"'

describe('workloads', () => {
  test('a rollout is healthy only after its unit has applied it and its pods have settled', async () => {
    const site = story(rollout(2, [WEB]))
    site.applied(1)
    site.deployment('web')
    expect(await site.states(300)).toEqual(['watching'])
    site.applied(3)
    expect(await site.states(110)).toEqual(['watching'])
    expect(await site.watch(10)).toEqual([
      { state: 'healthy', faults: [], workloads: [{ object: 'Deployment default/web', ready: 1, desired: 1 }] },
    ])
  })

  test('a change without workloads needs no settling time', async () => {
    const site = story(rollout(1, ['Service web']))
    site.applied(1)
    expect(await site.states(0)).toEqual(['healthy'])
  })

  test('a missing image fails although the unit is ready and the old pod is available', async () => {
    const site = story(rollout(1, [WEB]))
    site.applied(1)
    site.deployment('web', waiting('ErrImagePull'))
    expect(await site.states(30)).toEqual(['watching'])
    site.deployment('web', waiting('ImagePullBackOff'))
    expect(await site.watch(30)).toMatchObject([
      {
        state: 'failed',
        faults: [{ object: 'Deployment default/web', reason: 'ImagePullBackOff', container: 'server' }],
        workloads: [{ ready: 0, desired: 1 }],
      },
    ])
  })

  test('a restart begins the settling time again, and a crash loop fails even between two crashes', async () => {
    const site = story(rollout(1, [WEB]))
    site.applied(1)
    const at = (seconds: number) => new Date(START + seconds * 1000).toISOString()
    for (const restartCount of [0, 1, 2, 3]) {
      const started = restartCount * 105
      const lastState = { terminated: { startedAt: at(started - 100), finishedAt: at(started) } }
      site.deployment('web', { container: { restartCount, lastState, state: { running: { startedAt: at(started) } } } })
      expect(await site.states(100)).toEqual([restartCount < 3 ? 'watching' : 'failed'])
    }
  })

  test('restarts after long runs, as from reboots, are no crash loop', async () => {
    const site = story(rollout(1, [WEB]))
    site.applied(1)
    const now = new Date(START).toISOString()
    const lastState = { terminated: { startedAt: new Date(START - 3_600_000).toISOString(), finishedAt: now } }
    site.deployment('web', { container: { restartCount: 5, lastState, state: { running: { startedAt: now } } } })
    expect([await site.states(0), await site.states(120)]).toEqual([['watching'], ['healthy']])
  })

  test('a workload that the cluster does not have is never healthy', async () => {
    const site = story(rollout(1, [WEB]))
    site.applied(1)
    expect(await site.watch(900)).toMatchObject([{ state: 'watching', faults: [{ reason: 'NotFound' }] }])
  })

  test('pods that were failing before the commit block it', async () => {
    const site = story(rollout(1, [WEB]))
    site.applied(1)
    site.deployment('web', { ...waiting('CrashLoopBackOff', 9), createdAt: START - 3_600_000 })
    const [result] = await site.watch(60)
    expect([result?.state, result?.by]).toEqual(['blocked', undefined])
  })
})

describe('blame', () => {
  test('three merges each get the result of their own objects while the unit waits for the bad one', async () => {
    const site = story(rollout(1, ['Deployment a']), rollout(2, [WEB]), rollout(3, ['Deployment c']))
    site.checking(3)
    for (const name of ['a', 'c']) site.deployment(name)
    site.deployment('web', waiting('ImagePullBackOff'))
    expect(await site.states(125)).toEqual(['healthy', 'failed', 'healthy'])
  })

  test('the merge whose object stops the unit fails, and the others name it', async () => {
    const site = story(rollout(1, ['Service a']), rollout(2, [WEB]), rollout(3, ['Service c']))
    site.failed(3, IMMUTABLE)
    const results = await site.watch(0)
    expect(results.map(({ state, by }) => [state, by])).toEqual([
      ['blocked', commit(2)],
      ['failed', undefined],
      ['blocked', commit(2)],
    ])
    const { message, ...published } = results[1]!.faults[0]!
    expect(published).toEqual({
      object: 'Deployment default/web',
      reason: 'FieldImmutable',
      field: 'spec.selector',
      unit: 'Kustomization flux-system/apps',
    })
    expect(message).toContain('hunter2')
  })

  test.each([
    ['a map key', 'Secret "db" is invalid: data[hunter2]: Invalid value', 'ReconciliationFailed', ['Invalid', 'data']],
    ['a reason that is no code', 'an unknown error', 'bad value hunter2', ['Failed', undefined]],
  ])('a fault does not quote %s', async (_, message, reason, expected) => {
    const site = story(rollout(1, ['Secret db']))
    site.failed(1, message, reason)
    const [result] = await site.watch(0)
    expect(result?.faults.map((fault) => [fault.reason, fault.field])).toEqual([expected])
  })

  test('a merge that was never applied is blocked by a later change of its object that stops the unit', async () => {
    const site = story(rollout(1, [WEB]), rollout(2, [WEB]))
    site.failed(2, IMMUTABLE)
    expect(await site.watch(0)).toMatchObject([{ state: 'blocked', by: commit(2) }, { state: 'failed' }])
  })

  test('an error at a commit that the app has not listed yet is not blamed on an earlier merge', async () => {
    const site = story(rollout(1, ['Service a']))
    site.failed(2, IMMUTABLE)
    expect(await site.states(30)).toEqual(['watching'])
    site.merge(rollout(2, [WEB]))
    expect(await site.watch(0)).toMatchObject([{ state: 'blocked', by: commit(2) }, { state: 'failed' }])
  })

  test('a merge whose object is rejected fails, even if an earlier one got the blame while the app was down', async () => {
    const site = story(rollout(1, ['Service a']))
    site.failed(2, IMMUTABLE)
    expect(await site.states(600)).toEqual(['failed'])
    site.merge(rollout(2, [WEB]))
    site.merge(rollout(3, ['Service c']))
    site.failed(3, IMMUTABLE)
    expect((await site.watch(0)).slice(1)).toMatchObject([{ state: 'failed' }, { state: 'blocked', by: commit(2) }])
  })

  test('an error that names no object goes to the merge that broke a file', async () => {
    const site = story(rollout(1, ['Service a']), rollout(2, [], [{ ...APPS, invalid: true }]))
    site.failed(2, 'kustomize build failed: accumulating resources', 'BuildFailed')
    expect(await site.states(0)).toEqual(['blocked', 'failed'])
  })

  test('an error of an earlier commit is not the result of a commit that the engine has not seen', async () => {
    const site = story(rollout(2, ['Service a']))
    site.failed(1, IMMUTABLE)
    expect(await site.states(60)).toEqual(['watching'])
    site.failed(2, IMMUTABLE)
    expect(await site.states(0)).toEqual(['blocked'])
  })

  test('a rollout that was applied stays applied when a later one stops the unit', async () => {
    const site = story(rollout(1, ['Deployment a']), rollout(2, [WEB]))
    site.checking(1)
    site.deployment('a')
    await site.watch(10)
    site.failed(2, IMMUTABLE)
    expect(await site.states(120)).toEqual(['healthy', 'failed'])
  })

  test('an object that a later commit changes again is judged with that commit', async () => {
    const site = story(rollout(1, [WEB]), rollout(2, [WEB]))
    site.applied(2)
    site.deployment('web', waiting('ImagePullBackOff'))
    expect(await site.states(30)).toEqual(['watching', 'watching'])
    expect(await site.watch(300)).toMatchObject([
      { state: 'blocked', by: commit(2), changedAgainBy: [commit(2)] },
      { state: 'failed' },
    ])
    site.merge(rollout(3, [WEB]))
    site.applied(3)
    site.deployment('web')
    expect(await site.states(140)).toEqual(['healthy', 'healthy', 'healthy'])
  })

  test('a later change that the cluster rejects leaves the workload with the earlier merge', async () => {
    const site = story(rollout(1, [WEB]), rollout(2, [WEB]))
    site.applied(1)
    site.deployment('web', waiting('ImagePullBackOff'))
    await site.watch(10)
    site.failed(2, IMMUTABLE)
    expect(await site.states(200)).toEqual(['failed', 'failed'])
  })

  test('a merge is not healthy between two crashes of a workload that a later one has broken', async () => {
    const site = story(rollout(1, [WEB]), rollout(2, [WEB]))
    site.applied(2)
    site.deployment('web', waiting('CrashLoopBackOff', 3))
    expect(await site.states(0)).toEqual(['watching', 'failed'])
    site.deployment('web')
    expect(await site.states(60)).toEqual(['watching', 'failed'])
  })

  test.each([
    ['pods', 'ImagePullBackOff', 40, ['failed', 'blocked']],
    ['images', 'ImagePullBackOff', 40, ['failed', 'blocked']],
    ['pods', 'CrashLoopBackOff', 10, ['failed', 'blocked']],
    ['pods', 'CrashLoopBackOff', 40, ['failed', 'blocked']],
    ['images', 'CrashLoopBackOff', 10, ['blocked', 'failed']],
  ])(
    'if a merge 30 s later keeps the %s, %s in a pod created after %i s gives %j',
    async (keeps, reason, seconds, states) => {
      const second = { ...rollout(2, [`${WEB} ${keeps}`]), since: new Date(START + 30_000).toISOString() }
      const site = story(rollout(1, [WEB]), second)
      site.applied(2)
      site.deployment('web', {
        ...waiting(reason, reason === 'CrashLoopBackOff' ? 3 : 0),
        createdAt: START + seconds * 1000,
      })
      expect(await site.states(200)).toEqual(states)
    },
  )

  test.each([
    [`${WEB} images`, { state: 'blocked', by: commit(1) }],
    [WEB, { state: 'failed' }],
  ])('after a missing image, a change of "%s" that fails in the same way gives %j', async (change, expected) => {
    const site = story(rollout(1, [WEB]))
    site.applied(1)
    site.deployment('web', waiting('ImagePullBackOff'))
    await site.watch(60)
    site.merge(rollout(2, [change]))
    site.applied(2)
    expect(await site.watch(200)).toMatchObject([{ state: 'failed' }, expected])
  })

  test('a revert lets the failed and the blocked rollout recover, also after a restart', async () => {
    const site = story(rollout(1, ['Widget one']), rollout(2, ['Service a']))
    site.failed(2, NO_CRD)
    expect(await site.states(60)).toEqual(['watching', 'watching'])
    expect(await site.states(30)).toEqual(['failed', 'blocked'])
    site.restart()
    expect(await site.states(10)).toEqual(['failed', 'blocked'])
    site.merge(rollout(3, ['-Widget one']))
    site.applied(3)
    expect(await site.watch(5)).toMatchObject([
      { state: 'healthy', changedAgainBy: [commit(3)] },
      { state: 'healthy' },
      { state: 'healthy' },
    ])
  })

  test('a suspended unit has not applied the commit, until it is resumed', async () => {
    const site = story(rollout(2, ['Service a']))
    site.applied(1, { suspend: true })
    expect(await site.watch(0)).toMatchObject([{ state: 'not-applied', faults: [{ reason: 'Suspended' }] }])
    site.applied(2)
    expect(await site.states(0)).toEqual(['healthy'])
  })

  test('a source that cannot fetch blocks the commit', async () => {
    const site = story(rollout(2, ['Service a']))
    site.applied(1)
    const conditions = [{ type: 'Ready', status: 'False', reason: 'GitOperationFailed' }]
    site.put('source.toolkit.fluxcd.io/v1', 'GitRepository', 'flux-system/flux-system', { status: { conditions } })
    expect(await site.watch(90)).toMatchObject([
      { state: 'blocked', faults: [{ object: 'GitRepository flux-system/flux-system' }] },
    ])
  })

  test('a rollout that is incomplete, or deploys to another cluster, is never healthy', async () => {
    const small = rollout(1, ['Service a'])
    const large = story({ ...small, scope: { ...small.scope, incomplete: true } })
    large.applied(1)
    const remote = story(small)
    remote.applied(1, { kubeConfig: {} })
    expect([await large.states(0), await remote.states(0)]).toEqual([['unknown'], ['unknown']])
  })
})

describe('releases', () => {
  const WIKI: ScopeUnit = {
    kind: 'HelmRelease',
    namespace: 'default',
    name: 'wiki',
    parent: 0,
    followsGit: false,
    opaque: true,
  }
  const labels = { 'helm.toolkit.fluxcd.io/name': 'wiki', 'helm.toolkit.fluxcd.io/namespace': 'default' }
  const release = (site: ReturnType<typeof story>, generation: number, status: object): void =>
    site.put('helm.toolkit.fluxcd.io/v2', 'HelmRelease', 'default/wiki', { metadata: { generation }, status })
  const ready = (generation: number, lastDeployed = START) => ({
    observedGeneration: generation,
    conditions: [{ type: 'Ready', status: 'True', observedGeneration: generation }],
    history: [{ lastDeployed: new Date(lastDeployed).toISOString() }],
  })

  test('a release counts only at the generation that the commit gave it', async () => {
    const site = story(rollout(2, ['HelmRelease wiki'], [APPS, WIKI]))
    site.applied(1)
    release(site, 1, ready(1))
    site.deployment('wiki', { labels })
    await site.watch(10)
    site.applied(2)
    release(site, 2, ready(1))
    expect(await site.states(300)).toEqual(['watching'])
    release(site, 2, ready(2))
    expect(await site.watch(120)).toMatchObject([
      { state: 'healthy', workloads: [{ object: 'Deployment default/wiki' }] },
    ])
  })

  test('a release whose chart source changed needs a new Helm revision', async () => {
    const site = story(rollout(1, ['OCIRepository wiki'], [APPS, { ...WIKI, indirect: true }]))
    site.applied(1)
    release(site, 1, ready(1, START - 3_600_000))
    expect(await site.states(300)).toEqual(['watching'])
    release(site, 1, ready(1))
    expect(await site.states(0)).toEqual(['healthy'])
  })

  test('a failed upgrade is a failure although its rollback succeeded', async () => {
    const site = story(rollout(1, ['HelmRelease wiki'], [APPS, WIKI]))
    site.applied(1)
    const conditions = [
      { type: 'Ready', status: 'False', reason: 'RollbackSucceeded', observedGeneration: 2 },
      { type: 'Released', status: 'False', reason: 'UpgradeFailed', observedGeneration: 2 },
    ]
    release(site, 2, { conditions })
    expect(await site.watch(5)).toMatchObject([
      { state: 'failed', faults: [{ object: 'HelmRelease default/wiki', reason: 'UpgradeFailed' }] },
    ])
  })

  test("a crashing pod is reported before Helm's own timeout", async () => {
    const site = story(rollout(1, ['HelmRelease wiki'], [APPS, WIKI]))
    site.applied(1)
    release(site, 2, {
      lastAttemptedGeneration: 2,
      conditions: [{ type: 'Ready', status: 'Unknown', observedGeneration: 2 }],
    })
    site.deployment('wiki', { labels, ...waiting('CrashLoopBackOff', 3) })
    expect(await site.states(5)).toEqual(['failed'])
  })

  test('a missing CRD is no failure while another unit is still being installed', async () => {
    const site = story(rollout(1, ['Widget one'], [APPS, { ...WIKI, parent: undefined }]))
    site.failed(1, NO_CRD)
    expect(await site.states(300)).toEqual(['watching'])
    release(site, 1, ready(1))
    expect(await site.states(90)).toEqual(['failed'])
  })
})

test.each([
  ['Healthy', 1, 'healthy', undefined],
  ['Decryption error', 1, 'failed', 'DecryptionFailed'],
  ['Healthy', 0, 'failed', 'OperatorNotRunning'],
])('a SopsSecret that says "%s" with %i operators is %s', async (message, availableReplicas, state, reason) => {
  const site = story(rollout(1, ['SopsSecret token']))
  site.applied(1)
  site.put('isindir.github.com/v1alpha3', 'SopsSecret', 'default/token', { status: { message } })
  site.put('apps/v1', 'Deployment', 'sops-secrets-operator/operator', { status: { availableReplicas } })
  const [result] = await site.watch(120)
  expect([result?.state, result?.faults[0]?.reason]).toEqual([state, reason])
})

describe('other engines', () => {
  const of = (engine: 'argocd' | 'fleet', unit: ScopeUnit, number: number, object: string): Rollout => {
    const { scope, ...rest } = rollout(number, [object], [unit])
    return { ...rest, scope: { ...scope, engine } }
  }

  test("Fleet's recorded error is a failure of the merge whose object Helm names, although the deployment counts as applied", async () => {
    const unit = { ...APPS, kind: 'GitRepo', namespace: 'fleet-local', name: 'home', bundle: 'apps/web' }
    const site = story(of('fleet', unit, 1, 'Service a'), of('fleet', unit, 2, WEB))
    site.put('fleet.cattle.io/v1alpha1', 'GitRepo', 'fleet-local/home')
    const labels = {
      'fleet.cattle.io/repo-name': 'home',
      'fleet.cattle.io/bundle-namespace': 'fleet-local',
      'fleet.cattle.io/commit': commit(2),
    }
    const message =
      'cannot patch "web" with kind Deployment: Deployment.apps "web" is invalid: spec.selector: Invalid value: {}: field is immutable'
    site.put('fleet.cattle.io/v1alpha1', 'BundleDeployment', 'local/home-apps-web', {
      metadata: { labels },
      spec: { deploymentID: 'x' },
      status: { appliedDeploymentID: 'x', conditions: [{ type: 'Installed', status: 'False', message }] },
    })
    expect(await site.watch(20)).toMatchObject([
      { state: 'blocked' },
      { state: 'failed', faults: [{ field: 'spec.selector' }] },
    ])
  })

  const APPLICATION = { ...APPS, kind: 'Application', namespace: 'argocd' }
  const application = (site: ReturnType<typeof story>, syncPolicy: object, status: object): void =>
    site.put('argoproj.io/v1alpha1', 'Application', 'argocd/apps', {
      spec: { destination: { name: 'in-cluster' }, syncPolicy },
      status,
    })

  test('an Application without automated sync has not applied the commit', async () => {
    const site = story(of('argocd', APPLICATION, 1, 'Service a'))
    application(site, {}, { sync: { status: 'OutOfSync', revision: commit(1) }, resources: [{ status: 'OutOfSync' }] })
    expect(await site.watch(0)).toMatchObject([{ state: 'not-applied', faults: [{ reason: 'ManualSync' }] }])
  })

  test.each([
    [0, 'failed'],
    [-3_600_000, 'watching'],
  ])('an error without a commit that began %i ms after the merge is %s at first', async (offsetMs, state) => {
    const site = story(of('argocd', APPLICATION, 1, 'Service a'))
    const lastTransitionTime = new Date(START + offsetMs).toISOString()
    const conditions = [{ type: 'ComparisonError', message: '`kustomize build apps` failed', lastTransitionTime }]
    application(site, { automated: {} }, { sync: { status: 'Unknown', revision: 'main' }, conditions })
    expect(await site.states(60)).toEqual([state])
  })
})
