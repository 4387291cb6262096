import { isRecord } from '../../src/core/base/records.ts'
import { conditionOf, statusOf } from '../../src/core/model/conditions.ts'
import { publicEngineProblem, publicMessage } from '../../src/core/gitops/engine-problem.ts'
import type { EngineStatus } from '../../src/core/model/facts.ts'
import { Problem } from '../../src/core/base/problem.ts'
import type { EngineName } from '../../src/core/spec/cluster-spec.ts'
import type { Step } from '../../src/core/model/step.ts'
import type { Action } from '../executor/action.ts'
import { describeFault } from '../../src/core/health/nodes.ts'
import { monotonicNow } from '../../src/ports/clock.ts'
import { statusWithoutApps } from './gitops/engine-status.ts'
import { isWorkload, mayBeUnschedulable, NOT_FOUND, rolloutFaults } from './gitops/installed-workloads.ts'
import { installedObjects } from './gitops/inventory.ts'
import type { ClusterLan } from '../lan/lan.ts'
import { requestReconcile, requestRetries } from './gitops/request-reconcile.ts'
import { readRecord } from './gitops/record.ts'
import { markNodes, unmarkedNodes } from './node-mark.ts'
import { dnsMove, spreadDns } from './spread-dns.ts'
import { pending, waitFor } from '../clients/wait-for.ts'

/** Covers pulling a CNI of several hundred megabytes and the engine's first sync over a slow connection. */
const TIMEOUT_MS = 20 * 60_000
const POLL_INTERVAL_MS = 2_000
/** Most clusters are ready within seconds, so the first polls follow each other closely. */
const EARLY_POLLS = 30
const EARLY_POLL_INTERVAL_MS = 500
/** Time for an engine to pick up a reconcile request. */
const PICKUP_DELAY_MS = 1_000
/**
 * An engine's first failures may be transient: a changed ConfigMap, such as known hosts, reaches a running pod only at
 * the kubelet's next sync, a minute or more later. A failure that lasts this long is real.
 */
const FAILING_FOR_MS = 120_000
/** A controller clears its failure while it retries, for up to its fetch timeout. */
const ENGINE_RETRY_MS = 60_000
/**
 * The interval between reconcile requests to an engine that does not retry on its own. It doubles if attempts take
 * longer.
 */
const REQUEST_INTERVAL_MS = 15_000
/**
 * An engine that reports no progress for this long may have missed the end of its own work: a Fleet GitRepo can stay in
 * progress long after its job has succeeded. Another request fixes that, but cancels the current attempt.
 */
const STALLED_AFTER_MS = 120_000

/** The scheduler may put a moved CoreDNS pod back, for example for lack of memory elsewhere, so a step tries only once. */
const hasSpreadDns = new WeakSet<Step<'await-cluster'>>()
const isSpreadDue = (step: Step<'await-cluster'>): boolean => step.spreadsDns === true && !hasSpreadDns.has(step)

export const awaitCluster: Action<'await-cluster', ClusterLan> = {
  timeoutMs: TIMEOUT_MS,
  async check(step, lan) {
    const { waiting, marked } = await readiness(step, lan)
    if (waiting.length > 0 || !marked) return 'needed'
    return isSpreadDue(step) && (await dnsMove(await lan.kube())) !== undefined ? 'needed' : 'done'
  },
  async apply(step, lan, context) {
    const kube = await lan.kube()
    let requestedAt = monotonicNow(lan.clock)
    if ((await readRecord(kube)).get('engine.pointed') !== undefined)
      await requestReconcile(lan, kube, String(lan.clock.now()), context.signal)
    let requestIntervalMs = REQUEST_INTERVAL_MS
    let failing: { readonly since: number; readonly lastSeen: number } | undefined
    let wasReady = false
    let retriedAt = requestedAt
    let last = { summary: '', since: requestedAt, stalledAfterMs: STALLED_AFTER_MS }
    const intervalMs = (pauses: number): number => {
      if (wasReady) return PICKUP_DELAY_MS
      return pauses < EARLY_POLLS ? EARLY_POLL_INTERVAL_MS : POLL_INTERVAL_MS
    }
    await waitFor(lan.clock, { ...context, intervalMs }, async () => {
      const { waiting, engine, marked, hasNetwork } = await readiness(step, lan)
      if (!marked) await markNodes(lan)
      if (hasNetwork && isSpreadDue(step)) {
        await spreadDns(lan, context)
        hasSpreadDns.add(step)
      }
      // Also at the end: the run does not wait for the user's manifests, which may need a CRD that has just arrived.
      const isRetryDue = (waiting.length === 0 && wasReady) || monotonicNow(lan.clock) - retriedAt > REQUEST_INTERVAL_MS
      if (isRetryDue && engine !== undefined && engine.state !== 'unknown') {
        retriedAt = monotonicNow(lan.clock)
        await requestRetries(lan, kube, context.signal)
      }
      // An engine picks up a request with a delay, so it must be ready on two consecutive polls.
      if (waiting.length === 0 && (wasReady || engine === undefined)) return undefined
      wasReady = waiting.length === 0
      const failure =
        lan.engine.name === 'none' ? undefined : publicEngineProblem(lan.engine.name, engine, lan.spec.name)
      const now = monotonicNow(lan.clock)
      const summary = waiting.join(', ')
      if (summary !== last.summary) last = { summary, since: now, stalledAfterMs: STALLED_AFTER_MS }
      else if (engine?.state === 'progressing' && now - last.since > last.stalledAfterMs) {
        last = { summary, since: now, stalledAfterMs: last.stalledAfterMs * 2 }
        await requestReconcile(lan, kube, String(lan.clock.now()), context.signal)
      }
      if (failing !== undefined && now - failing.lastSeen > ENGINE_RETRY_MS) {
        failing = undefined
        requestIntervalMs *= 2
      }
      if (engine !== undefined && failure !== undefined) {
        failing = { since: failing?.since ?? now, lastSeen: now }
        if (now - failing.since > FAILING_FOR_MS) throw new Problem(failure)
        if (lan.engine.keepsFailure(engine) && now - requestedAt > requestIntervalMs) {
          requestedAt = now
          await requestReconcile(lan, kube, String(lan.clock.now()), context.signal)
        }
      }
      const awaited = wasReady ? [`${lan.engine.name} to stay ready`] : waiting
      return pending(`waiting for ${awaited.slice(0, 4).join(', ')}`, {
        code: 'kube.not-ready',
        what: `still waiting for ${awaited.join(', ')}`,
        remedy: 'Check `kubectl get nodes` and `kubectl get pods -A`.',
        next: 'apply',
      })
    })
  },
}

async function readiness(
  step: Step<'await-cluster'>,
  lan: ClusterLan,
): Promise<{
  readonly waiting: readonly string[]
  readonly engine?: EngineStatus
  /** True if every existing Node of the spec's machines has Slipway's annotation. */
  readonly marked: boolean
  /** True if the nodes and CoreDNS are ready. */
  readonly hasNetwork: boolean
}> {
  const kube = await lan.kube()
  const nodes = await kube.list('v1', 'Node')
  const marked = unmarkedNodes(lan, nodes).length === 0
  const notReady = step.nodes.filter(
    (name) =>
      conditionOf(
        nodes.find((node) => node.metadata.name === name),
        'Ready',
      )?.status !== 'True',
  )
  const waiting = notReady.length > 0 ? notReady : await pendingCalicoNodes(step, lan)
  const dns = await kube.get({ apiVersion: 'apps/v1', kind: 'Deployment', namespace: 'kube-system', name: 'coredns' })
  const dnsPending = Number(statusOf(dns)['availableReplicas'] ?? 0) > 0 ? [] : ['CoreDNS']
  const hasNetwork = waiting.length === 0 && dnsPending.length === 0
  const record = await readRecord(kube)
  const workloads = installedObjects(record).filter(isWorkload)
  const faults = await rolloutFaults(workloads, nodes, mayBeUnschedulable(lan, nodes), lan)
  // The user may have deleted a part of the engine that they do not need.
  const installed = faults.filter(({ reason }) => reason !== NOT_FOUND).map(describeFault)
  if (lan.engine.name === 'none' || record.get('engine.pointed') === undefined)
    return { waiting: [...waiting, ...dnsPending, ...installed], marked, hasNetwork }
  const engine = await statusWithoutApps(lan, kube)
  return {
    waiting: [
      ...waiting,
      ...dnsPending,
      ...installed,
      ...(engine.state === 'ready' ? [] : [describeEngine(lan.engine.name, engine)]),
    ],
    engine,
    marked,
    hasNetwork,
  }
}

/** A node is Ready once Calico has written its CNI configuration, even if calico-node then fails to set up routes. */
async function pendingCalicoNodes({ nodes }: Step<'await-cluster'>, lan: ClusterLan): Promise<readonly string[]> {
  if (lan.spec.network?.cni.kind !== 'calico') return []
  const kube = await lan.kube()
  const pods = await kube.list('v1', 'Pod', { namespace: 'calico-system', labelSelector: 'k8s-app=calico-node' })
  const ready = pods
    .filter((pod) => conditionOf(pod, 'Ready')?.status === 'True')
    .map(({ spec }) => (isRecord(spec) ? spec['nodeName'] : undefined))
  return nodes.filter((name) => !ready.includes(name)).map((name) => `calico-node on ${name}`)
}

function describeEngine(engine: EngineName, status: EngineStatus): string {
  const { state, message } = status
  return message === undefined ? `${engine} (${state})` : `${engine} (${state}, ${publicMessage(status)})`
}
