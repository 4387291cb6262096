import { expect, test } from 'vitest'
import { argocd } from '../../../../argocd/index.ts'
import { fleet } from '../../../../fleet/index.ts'
import { flux } from '../../../../flux/index.ts'
import { awaitCluster } from '../../../../runner/cluster/await-cluster.ts'
import type { ActionContext } from '../../../../runner/executor/action.ts'
import type { KubeApi, ObjectRef } from '../../../../runner/clients/kube-api.ts'
import type { Lan } from '../../../../runner/lan/lan.ts'
import type { GitopsEngine } from '../../../../src/core/model/gitops-engine.ts'
import { sampleSpec } from '../../renderers/sample.ts'
import { CANARY } from './fake-cluster.ts'

const COMMIT = 'c'.repeat(40)
const UNKNOWN_HOST = 'ssh: handshake failed: knownhosts: key is unknown'
const READY = { conditions: [{ type: 'Ready', status: 'True' }] }

/**
 * A cluster that is ready except for the engine, whose status `status` derives from the time and the reconcile
 * requests.
 */
function site(
  engine: GitopsEngine,
  status: (kind: string, elapsedMs: number, asked: readonly number[]) => object,
  appsError?: string,
) {
  let now = 0
  const asked: number[] = []
  const retried: number[] = []
  const kube = {
    async get({ kind, name }: ObjectRef) {
      if (kind === 'ConfigMap') return { data: { 'engine.pointed': 'a' } }
      if (kind === 'Deployment') return { status: { availableReplicas: 1 } }
      if (name === 'slipway-apps' && appsError !== undefined) {
        const conditions = [{ type: 'Deployed', status: 'False', message: appsError }]
        return { kind, metadata: { name }, status: { conditions } }
      }
      if (kind === 'BundleDeployment') return undefined
      return { kind, metadata: { name: 'root', generation: 1 }, status: status(kind, now, asked) }
    },
    list: async () => [
      { kind: 'Node', metadata: { name: 'cp-1', annotations: { 'slipway.dev/owner': 'slipway' } }, status: READY },
    ],
    async patch({ kind }: ObjectRef) {
      if (kind === 'BundleDeployment') retried.push(now)
      else if (asked.at(-1) !== now) asked.push(now)
    },
  } as unknown as KubeApi
  const clock = { now: () => now, sleep: async (ms: number) => void (now += ms) }
  const spec = sampleSpec(engine.name)
  const lan = { kube: async () => kube, engine, spec, clock } as unknown as Lan
  const progress: string[] = []
  const context: ActionContext = {
    progress: (text) => void progress.push(text),
    signal: new AbortController().signal,
    deadline: awaitCluster.timeoutMs,
  }
  const step = { kind: 'await-cluster', cluster: spec.name, nodes: ['cp-1'] } as const
  return { apply: () => awaitCluster.apply(step, lan, context), asked, retried, progress, elapsed: () => now }
}

const compared = (condition?: string) => ({
  ...(condition === undefined ? {} : { conditions: [{ type: 'ComparisonError', message: condition }] }),
  sync: { status: condition === undefined ? 'Synced' : 'Unknown', revision: COMMIT },
  health: { status: 'Healthy' },
})

test('requests a retry of a cached Argo CD failure, and succeeds once the retry does', async () => {
  // The first comparison ran before the known hosts reached the pod.
  const { apply, asked } = site(argocd, (_, __, { length }) => compared(length > 1 ? undefined : UNKNOWN_HOST))
  await apply()
  expect(asked).toHaveLength(2)
})

test('does not count an engine as ready before it has picked up the request', async () => {
  const busy = (at: number): boolean => at >= 500 && at < 9_000
  const { apply, elapsed } = site(flux, (_, at) => ({
    observedGeneration: 1,
    conditions: [busy(at) ? { type: 'Ready', status: 'Unknown', reason: 'Progressing' } : READY.conditions[0]],
  }))
  await apply()
  expect(elapsed()).toBeGreaterThan(9_000)
})

test("reports a persistent failure with the engine's message, well before the timeout", async () => {
  const { apply, asked, elapsed } = site(argocd, () => compared(UNKNOWN_HOST))
  await expect(apply()).rejects.toMatchObject({
    code: 'gitops.failed',
    what: expect.stringContaining(UNKNOWN_HOST),
    remedy: expect.stringContaining('SSH host key does not match'),
  })
  expect(asked.length).toBeGreaterThan(2)
  expect(elapsed()).toBeGreaterThan(100_000)
  expect(elapsed()).toBeLessThan(awaitCluster.timeoutMs / 4)
})

test('quotes an error from applying neither in its progress nor in its failure', async () => {
  const failed = { type: 'Ready', status: 'False', reason: 'ReconciliationFailed', message: CANARY }
  const { apply, progress } = site(flux, (kind) => ({
    observedGeneration: 1,
    conditions: [kind === 'Kustomization' ? failed : READY.conditions[0]],
  }))
  const problem = await apply().catch((error: unknown) => error)
  expect(problem).toMatchObject({ code: 'gitops.failed', what: expect.stringContaining('ReconciliationFailed') })
  expect(progress[0]).toContain('ReconciliationFailed')
  expect(JSON.stringify([problem, progress])).not.toContain(CANARY)
})

test('sends only one request while Fleet retries on its own, because a request would cancel its job', async () => {
  const broken = { summary: { desiredReady: 1, errApplied: 1 }, conditions: [{ type: 'Stalled', status: 'False' }] }
  const { apply, asked } = site(fleet, () => broken)
  await expect(apply()).rejects.toMatchObject({ code: 'gitops.failed' })
  expect(asked).toHaveLength(1)
})

const FETCHED = { commit: COMMIT, pollingCommit: COMMIT, gitJobStatus: 'Current', observedGeneration: 1, ...READY }

/** Each request starts a job of the given duration. The first `failing` jobs fail. */
const jobs =
  (takesMs: number, failing = Infinity) =>
  (_: string, at: number, asked: readonly number[]): object => {
    if (at - (asked.at(-1) ?? 0) < takesMs) return { gitJobStatus: 'InProgress' }
    if (asked.length > failing) return FETCHED
    return { gitJobStatus: 'Failed', conditions: [{ type: 'Stalled', status: 'True', message: 'deadline exceeded' }] }
  }

test('requests a retry of a failed Fleet job, which Fleet never retries', async () => {
  const { apply, asked } = site(fleet, jobs(5_000, 1))
  await apply()
  expect(asked).toHaveLength(2)
})

test('requests a retry if Fleet missed the end of a job, but lets a slow job finish', async () => {
  const missed = site(fleet, (_, __, { length }) => (length > 1 ? FETCHED : { gitJobStatus: 'InProgress' }))
  await missed.apply()
  expect(missed.asked).toHaveLength(2)
  const long = site(fleet, (_, at) => (at > 100_000 ? FETCHED : { gitJobStatus: 'InProgress' }))
  await long.apply()
  expect(long.asked).toHaveLength(1)
})

test('lets a job outlast the request interval, and reports it if it always fails', async () => {
  const { apply, asked, elapsed } = site(fleet, jobs(80_000))
  await expect(apply()).rejects.toMatchObject({ what: expect.stringContaining('deadline exceeded') })
  expect(asked.length).toBeLessThan(8)
  expect(elapsed()).toBeLessThan(awaitCluster.timeoutMs - 60_000)
})

test('treats a failure that is cleared for each retry as one continuous failure', async () => {
  const { apply, elapsed } = site(flux, (kind, at) => {
    const trying = Math.floor(at / 20_000) % 2 === 1
    const ready = trying
      ? { type: 'Ready', status: 'Unknown', reason: 'Progressing', message: 'cloning' }
      : { type: 'Ready', status: 'False', reason: 'GitOperationFailed', message: 'connection timed out' }
    return { observedGeneration: 1, conditions: [kind === 'GitRepository' ? ready : READY.conditions[0]] }
  })
  await expect(apply()).rejects.toMatchObject({ code: 'gitops.failed' })
  expect(elapsed()).toBeLessThan(awaitCluster.timeoutMs / 4)
})

test('does not count an old failure towards a new one', async () => {
  const failure = (at: number): boolean => at < 10_000 || (at > 500_000 && at < 520_000)
  const { apply, elapsed } = site(argocd, (_, at) =>
    at > 600_000 ? compared() : failure(at) ? compared('timeout') : { sync: { status: 'OutOfSync', revision: COMMIT } },
  )
  await apply()
  expect(elapsed()).toBeGreaterThan(600_000)
})

test("reports the controller's message if the engine never becomes ready", async () => {
  const pending = {
    type: 'Ready',
    status: 'False',
    reason: 'DependencyNotReady',
    message: "dependency 'infra' is not ready",
  }
  const { apply } = site(flux, (kind) => ({
    observedGeneration: 1,
    conditions: [kind === 'Kustomization' ? pending : READY.conditions[0]],
  }))
  await expect(apply()).rejects.toMatchObject({
    code: 'kube.not-ready',
    what: expect.stringContaining("Kustomization root: DependencyNotReady: dependency 'infra' is not ready"),
  })
  const silent = site(flux, () => ({}))
  await expect(silent.apply()).rejects.toMatchObject({ what: expect.stringContaining('NotReconciled') })
})

const NO_CRD = 'no matches for kind "Certificate" in version "cert-manager.io/v1"'

test("cuts Fleet's back-off short for a bundle that lacked a CRD, while waiting and once more at the end", async () => {
  const installing = (_: string, at: number) => ({ ...FETCHED, summary: { waitApplied: at < 40_000 ? 1 : 0 } })
  const late = site(fleet, installing, NO_CRD)
  await late.apply()
  expect(late.retried).toHaveLength(3)
  expect(late.retried.at(-1)).toBe(late.elapsed())
  const broken = site(fleet, installing, 'field is immutable')
  await broken.apply()
  expect(broken.retried).toEqual([])
})
