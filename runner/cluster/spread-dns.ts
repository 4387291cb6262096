// The scheduler prefers to keep CoreDNS's pods apart, but never moves one. Both start on the first node, and a drain can
// put them together again, so that one reboot would take DNS away. Evicting one leaves the Deployment as kubeadm wants it.
import { listAt, textAt, valueAt } from '../../src/core/base/records.ts'
import type { KubeObject } from '../../src/core/model/component.ts'
import { hasTerminated, isReady } from '../../src/core/model/conditions.ts'
import type { KubeApi } from '../clients/kube-api.ts'
import { pending, waitFor } from '../clients/wait-for.ts'
import type { ActionContext } from '../executor/action.ts'
import type { ClusterLan } from '../lan/lan.ts'
import { taintsOf } from './node-mark.ts'

const NAMESPACE = 'kube-system'
const UNTAINTED_WITHIN_MS = 30_000
const POLL_INTERVAL_MS = 250
/** Controllers remove these a moment after a node has become Ready or was uncordoned. */
const LINGERING_TAINTS: ReadonlySet<string> = new Set([
  'node.kubernetes.io/not-ready',
  'node.kubernetes.io/unreachable',
  'node.kubernetes.io/unschedulable',
  'node.kubernetes.io/network-unavailable',
  'node.cilium.io/agent-not-ready',
])

interface Move {
  readonly pod: string
  readonly from: string
  /** False while every other node still has a lingering taint. */
  readonly isPossible: boolean
}

/** The pod to evict if all of CoreDNS is on one node, another of its pods is Ready, and another node can take it. */
export async function dnsMove(kube: KubeApi): Promise<Move | undefined> {
  const listed = await kube.list('v1', 'Pod', { namespace: NAMESPACE, labelSelector: 'k8s-app=kube-dns' })
  const pods = listed.filter(isActive)
  const serving = pods.find(isReady)
  const spare = pods.find((pod) => pod !== serving)
  if (serving === undefined || spare === undefined) return undefined
  const from = textAt(serving, 'spec', 'nodeName')
  if (pods.some((pod) => textAt(pod, 'spec', 'nodeName') !== from)) return undefined
  const targets = (await kube.list('v1', 'Node'))
    .filter((node) => node.metadata.name !== from && isReady(node) && valueAt(node, 'spec', 'unschedulable') !== true)
    .map((node) => untoleratedTaints(spare, node))
    .filter((taints) => taints.every((key) => LINGERING_TAINTS.has(key)))
  if (targets.length === 0) return undefined
  return { pod: spare.metadata.name, from, isPossible: targets.some((taints) => taints.length === 0) }
}

/** Evicts the pod that {@link dnsMove} names. The other one keeps serving. A pod that cannot move fails no run. */
export async function spreadDns(lan: ClusterLan, context: ActionContext): Promise<void> {
  const kube = await lan.kube()
  const orElse = (): void => context.progress('the CoreDNS pods stay on one node, because the others are tainted')
  await waitFor(
    lan.clock,
    { ...context, withinMs: UNTAINTED_WITHIN_MS, intervalMs: POLL_INTERVAL_MS, orElse },
    async () => {
      const move = await dnsMove(kube)
      if (move === undefined) return undefined
      if (!move.isPossible) return pending('waiting for a second node for CoreDNS')
      const result = await kube.evict(NAMESPACE, move.pod)
      return context.progress(
        typeof result === 'string'
          ? `moving a CoreDNS pod off ${move.from}`
          : `the CoreDNS pods stay on ${move.from}: ${result.message}`,
      )
    },
  )
}

/** A node's shutdown leaves finished pods behind. */
function isActive(pod: KubeObject): boolean {
  return !hasTerminated(pod) && valueAt(pod, 'metadata', 'deletionTimestamp') === undefined
}

function untoleratedTaints(pod: KubeObject, node: KubeObject): readonly string[] {
  const matches = (toleration: unknown, field: string, value: string): boolean =>
    ['', value].includes(textAt(toleration, field))
  return taintsOf(node)
    .filter(({ effect }) => effect !== 'PreferNoSchedule')
    .filter(
      ({ key, value = '', effect }) =>
        !listAt(pod, 'spec', 'tolerations').some(
          (one) =>
            matches(one, 'key', key) &&
            matches(one, 'effect', effect) &&
            (textAt(one, 'operator') === 'Exists' || textAt(one, 'value') === value),
        ),
    )
    .map(({ key }) => key)
}
