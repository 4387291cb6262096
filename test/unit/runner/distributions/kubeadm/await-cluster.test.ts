import { expect, test } from 'vitest'
import { argocd } from '../../../../../argocd/index.ts'
import { fleet } from '../../../../../fleet/index.ts'
import { flux } from '../../../../../flux/index.ts'
import { awaitCluster } from '../../../../../runner/cluster/await-cluster.ts'
import type { ActionContext } from '../../../../../runner/executor/action.ts'
import type { KubeApi, ObjectRef } from '../../../../../runner/clients/kube-api.ts'
import type { Lan } from '../../../../../runner/clients/lan.ts'
import type { GitopsEngine } from '../../../../../src/core/model/gitops-engine.ts'
import { sampleSpec } from '../../../renderers/sample.ts'

const COMMIT = 'c'.repeat(40)
const UNKNOWN_HOST = 'ssh: handshake failed: knownhosts: key is unknown'
const READY = { conditions: [{ type: 'Ready', status: 'True' }] }

/** Everything but the engine is there; its own object says what `status` says at a time, after requests at those times. */
function site(engine: GitopsEngine, status: (kind: string, elapsedMs: number, asked: readonly number[]) => object) {
  let now = 0
  const asked: number[] = []
  const kube = {
    async get({ kind }: ObjectRef) {
      if (kind === 'ConfigMap') return { data: { 'engine.pointed': 'a' } }
      if (kind === 'Deployment') return { status: { availableReplicas: 1 } }
      if (kind === 'BundleDeployment') return undefined
      return { kind, metadata: { name: 'root', generation: 1 }, status: status(kind, now, asked) }
    },
    list: async () => [
      { kind: 'Node', metadata: { name: 'cp-1', annotations: { 'slipway.dev/owner': 'slipway' } }, status: READY },
    ],
    async patch() {
      if (asked.at(-1) !== now) asked.push(now)
    },
  } as unknown as KubeApi
  const clock = { now: () => now, sleep: async (ms: number) => void (now += ms) }
  const spec = sampleSpec(engine.name)
  const lan = { kube: async () => kube, engine, spec, clock } as unknown as Lan
  const context: ActionContext = {
    progress: () => undefined,
    signal: new AbortController().signal,
    deadline: awaitCluster.timeoutMs,
  }
  const step = { kind: 'await-cluster', cluster: spec.name, nodes: ['cp-1'] } as const
  return { apply: () => awaitCluster.apply(step, lan, context), asked, elapsed: () => now }
}

const compared = (condition?: string) => ({
  ...(condition === undefined ? {} : { conditions: [{ type: 'ComparisonError', message: condition }] }),
  sync: { status: condition === undefined ? 'Synced' : 'Unknown', revision: COMMIT },
  health: { status: 'Healthy' },
})

test('a failed answer that Argo CD keeps is asked for again, and counts no more once a later one is good', async () => {
  // The first comparison was made before the known hosts had come into the pod.
  const { apply, asked } = site(argocd, (_, __, { length }) => compared(length > 1 ? undefined : UNKNOWN_HOST))
  await apply()
  expect(asked).toHaveLength(2)
})

test('an engine that has not yet taken up what it was asked for does not count as in order', async () => {
  const busy = (at: number): boolean => at >= 500 && at < 9_000
  const { apply, elapsed } = site(flux, (_, at) => ({
    observedGeneration: 1,
    conditions: [busy(at) ? { type: 'Ready', status: 'Unknown', reason: 'Progressing' } : READY.conditions[0]],
  }))
  await apply()
  expect(elapsed()).toBeGreaterThan(9_000)
})

test('a failure that stays ends with what the engine says, long before the time is up', async () => {
  const { apply, asked, elapsed } = site(argocd, () => compared(UNKNOWN_HOST))
  await expect(apply()).rejects.toMatchObject({
    code: 'gitops.failed',
    what: expect.stringContaining(UNKNOWN_HOST),
    remedy: expect.stringContaining('SSH host key is not the one expected'),
  })
  expect(asked.length).toBeGreaterThan(2)
  expect(elapsed()).toBeGreaterThan(100_000)
  expect(elapsed()).toBeLessThan(awaitCluster.timeoutMs / 4)
})

test('a bundle that Fleet applies again and again by itself is asked for once: a request would end the job that it is at', async () => {
  const broken = { summary: { desiredReady: 1, errApplied: 1 }, conditions: [{ type: 'Stalled', status: 'False' }] }
  const { apply, asked } = site(fleet, () => broken)
  await expect(apply()).rejects.toMatchObject({ code: 'gitops.failed' })
  expect(asked).toHaveLength(1)
})

const FETCHED = { commit: COMMIT, pollingCommit: COMMIT, gitJobStatus: 'Current', observedGeneration: 1, ...READY }

/** Each request starts a job that takes so long; the first `failing` of them fail. */
const jobs =
  (takesMs: number, failing = Infinity) =>
  (_: string, at: number, asked: readonly number[]): object => {
    if (at - (asked.at(-1) ?? 0) < takesMs) return { gitJobStatus: 'InProgress' }
    if (asked.length > failing) return FETCHED
    return { gitJobStatus: 'Failed', conditions: [{ type: 'Stalled', status: 'True', message: 'deadline exceeded' }] }
  }

test("a job of Fleet's that failed is asked for again: it has one try, and its failure would stand for ever", async () => {
  const { apply, asked } = site(fleet, jobs(5_000, 1))
  await apply()
  expect(asked).toHaveLength(2)
})

test("a job of Fleet's whose end its controller has missed is asked for again; one that only takes long is let end", async () => {
  const missed = site(fleet, (_, __, { length }) => (length > 1 ? FETCHED : { gitJobStatus: 'InProgress' }))
  await missed.apply()
  expect(missed.asked).toHaveLength(2)
  const long = site(fleet, (_, at) => (at > 100_000 ? FETCHED : { gitJobStatus: 'InProgress' }))
  await long.apply()
  expect(long.asked).toHaveLength(1)
})

test('a job that takes longer than requests are apart is let end, and told when it fails each time', async () => {
  const { apply, asked, elapsed } = site(fleet, jobs(80_000))
  await expect(apply()).rejects.toMatchObject({ what: expect.stringContaining('deadline exceeded') })
  expect(asked.length).toBeLessThan(8)
  expect(elapsed()).toBeLessThan(awaitCluster.timeoutMs - 60_000)
})

test('a failure that a controller takes back for each new try is one failure', async () => {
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

test('a failure long past does not make the next one real at once', async () => {
  const failure = (at: number): boolean => at < 10_000 || (at > 500_000 && at < 520_000)
  const { apply, elapsed } = site(argocd, (_, at) =>
    at > 600_000 ? compared() : failure(at) ? compared('timeout') : { sync: { status: 'OutOfSync', revision: COMMIT } },
  )
  await apply()
  expect(elapsed()).toBeGreaterThan(600_000)
})

test('what never gets in order is named in the words of its controller', async () => {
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
  await expect(silent.apply()).rejects.toMatchObject({ what: expect.stringContaining('has not said anything yet') })
})
