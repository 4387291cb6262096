import { conditionOf, statusOf } from '../../src/core/model/conditions.ts'
import { engineProblem } from '../../src/core/engine-problem.ts'
import type { EngineStatus } from '../../src/core/model/facts.ts'
import { Problem } from '../../src/core/model/problem.ts'
import type { EngineName } from '../../src/core/spec/cluster-spec.ts'
import type { Step } from '../../src/core/model/step.ts'
import type { Action } from '../executor/action.ts'
import { engineStatus } from '../facts/engine-status.ts'
import type { Lan } from '../clients/lan.ts'
import { requestReconcile } from './gitops/request-reconcile.ts'
import { readRecord } from './gitops/record.ts'
import { markNodes, unmarked } from './node-mark.ts'

/** A CNI of several hundred megabytes and an engine's first sync over a home connection. */
const TIMEOUT_MS = 20 * 60_000
const LOOK_AGAIN_MS = 2_000
/** Within this an engine has taken up what it was asked for. */
const TAKEN_UP_MS = 1_000
/**
 * A failure that an engine reports may be one of its first tries: a changed ConfigMap (known hosts, say) reaches a pod that
 * runs already only with the kubelet's next sync, a minute and more later. One that lasts this long is real.
 */
const FAILING_FOR_MS = 120_000
/** A controller takes its failure back while it tries again, for as long as it gives a fetch. */
const TRYING_AGAIN_MS = 60_000
/** How often an engine that keeps a failure is asked to try again; less often where a try takes longer. */
const ASK_AGAIN_MS = 15_000
/**
 * An engine that is busy and says nothing new for so long may have missed the end of its own work: a GitRepo of Fleet's was
 * seen to stay in progress long after its job had succeeded. Another request helps, and costs the one that it is at.
 */
const NOTHING_NEW_MS = 120_000

export const awaitCluster: Action<'await-cluster', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check(step, lan) {
    const { waiting, marked } = await missing(step, lan)
    return waiting.length === 0 && marked ? 'done' : 'needed'
  },
  async apply(step, lan, context) {
    const kube = await lan.kube()
    let asked = lan.clock.now()
    if ((await readRecord(kube)).get('engine.pointed') !== undefined)
      await requestReconcile(lan, kube, String(asked), context.signal)
    let pause = ASK_AGAIN_MS
    let failing: { readonly since: number; readonly seen: number } | undefined
    let before = false
    let last = { said: '', since: asked, patience: NOTHING_NEW_MS }
    for (;;) {
      const { waiting, engine, marked } = await missing(step, lan)
      if (!marked) await markNodes(lan)
      // An engine takes up what it was asked for a moment later: in order is what is so at two looks after each other.
      if (waiting.length === 0 && (before || engine === undefined)) return
      before = waiting.length === 0
      if (!before) context.progress(`waiting for ${waiting.slice(0, 4).join(', ')}`)
      const failure = engineProblem(lan.engine.name, engine, lan.spec.name)
      const now = lan.clock.now()
      const said = waiting.join(', ')
      if (said !== last.said) last = { said, since: now, patience: NOTHING_NEW_MS }
      else if (engine?.state === 'progressing' && now - last.since > last.patience) {
        last = { said, since: now, patience: last.patience * 2 }
        await requestReconcile(lan, kube, String(now), context.signal)
      }
      if (failing !== undefined && now - failing.seen > TRYING_AGAIN_MS) {
        failing = undefined
        pause *= 2
      }
      if (engine !== undefined && failure !== undefined) {
        failing = { since: failing?.since ?? now, seen: now }
        if (now - failing.since > FAILING_FOR_MS) throw new Problem(failure)
        if (lan.engine.keepsFailure(engine) && now - asked > pause) {
          asked = now
          await requestReconcile(lan, kube, String(asked), context.signal)
        }
      }
      if (lan.clock.now() > context.deadline - LOOK_AGAIN_MS * 2)
        throw new Problem({
          code: 'kube.not-ready',
          what: `still waiting for ${waiting.join(', ')}`,
          remedy: 'See `kubectl get nodes` and `kubectl -n kube-system get pods`, then comment `/slipway apply`.',
          retry: 'later',
        })
      await lan.clock.sleep(before ? TAKEN_UP_MS : LOOK_AGAIN_MS, context.signal)
    }
  },
}

async function missing(
  step: Step<'await-cluster'>,
  lan: Lan,
): Promise<{
  readonly waiting: readonly string[]
  readonly engine?: EngineStatus
  /** Every node of the spec's machines that is there carries our mark. */
  readonly marked: boolean
}> {
  const kube = await lan.kube()
  const nodes = await kube.list('v1', 'Node')
  const marked = unmarked(lan, nodes).length === 0
  const waiting = step.nodes.filter(
    (name) =>
      conditionOf(
        nodes.find((node) => node.metadata.name === name),
        'Ready',
      )?.status !== 'True',
  )
  const dns = await kube.get({ apiVersion: 'apps/v1', kind: 'Deployment', namespace: 'kube-system', name: 'coredns' })
  const dnsUp = Number(statusOf(dns)['availableReplicas'] ?? 0) > 0 ? [] : ['CoreDNS']
  if ((await readRecord(kube)).get('engine.pointed') === undefined) return { waiting: [...waiting, ...dnsUp], marked }
  const engine = await engineStatus(lan, kube)
  return {
    waiting: [...waiting, ...dnsUp, ...(engine.state === 'ready' ? [] : [standing(lan.engine.name, engine)])],
    engine,
    marked,
  }
}

function standing(engine: EngineName, { state, message }: EngineStatus): string {
  return message === undefined ? `${engine} (${state})` : `${engine} (${state}, ${message})`
}
