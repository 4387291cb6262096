import { conditionOf, isRecord } from '../../src/core/model/conditions.ts'
import { Problem } from '../../src/core/model/problem.ts'
import type { ActionContext } from '../executor/action.ts'
import type { KubeApi } from '../clients/kube-api.ts'
import type { Lan } from '../clients/lan.ts'

/** A kubelet renews its Lease every 10 s, and tries again within 7 s when the API was busy. */
const WATCHED_MS = 25_000
const POLL_MS = 2_500

/**
 * Whether a node's kubelet runs: it renews its Lease while we look. Its Ready condition says so for most of a minute after
 * the machine was lost, and the clocks of runner and cluster may differ.
 */
export async function kubeletAlive(node: string, lan: Lan, context: ActionContext): Promise<boolean> {
  const kube = await lan.kube()
  const seen = await kube.get({ apiVersion: 'v1', kind: 'Node', name: node })
  // What Kubernetes itself has given up needs no further look.
  if (conditionOf(seen, 'Ready')?.status === 'Unknown') return false
  const before = await renewal(node, kube)
  if (before === undefined) return false
  context.progress(`seeing whether ${node} is really gone`)
  for (let waited = 0; waited < WATCHED_MS; waited += POLL_MS) {
    await lan.clock.sleep(POLL_MS, context.signal)
    if ((await renewal(node, kube)) !== before) return true
  }
  return false
}

/**
 * Waits until the kubelet of a machine that has restarted is heard of, and with it the API where that ran there. A machine
 * that is no node is not waited for.
 * @throws Problem `kube.node-not-back`
 */
export async function awaitKubelet(node: string, lan: Lan, context: ActionContext, withinMs: number): Promise<void> {
  if (lan.keys.kubeconfig() === undefined) return
  const until = lan.clock.now() + withinMs
  let before: unknown
  for (;;) {
    const now = await heard(node, lan)
    if (now === 'no node' || (before !== undefined && now !== undefined && now !== before)) return
    before ??= now
    if (lan.clock.now() > until)
      throw new Problem({
        code: 'kube.node-not-back',
        what: `${node} has restarted, and its kubelet was not heard of for ${Math.round(withinMs / 60_000)} minutes`,
        where: node,
        remedy: `See \`journalctl -u kubelet\` on ${node}, or \`-u k3s\`, then comment \`/slipway apply\`.`,
        retry: 'later',
      })
    context.progress('restarted, waiting for its kubelet')
    await lan.clock.sleep(POLL_MS, context.signal)
  }
}

/** `undefined` while the API does not answer. */
async function heard(node: string, lan: Lan): Promise<unknown> {
  try {
    const kube = await lan.kube()
    const seen = await kube.get({ apiVersion: 'v1', kind: 'Node', name: node })
    return seen === undefined ? 'no node' : await renewal(node, kube)
  } catch (error) {
    if (error instanceof Problem && error.retry === 'now') return undefined
    throw error
  }
}

/** When its kubelet was last heard of. */
async function renewal(node: string, kube: KubeApi): Promise<unknown> {
  const lease = await kube.get({
    apiVersion: 'coordination.k8s.io/v1',
    kind: 'Lease',
    namespace: 'kube-node-lease',
    name: node,
  })
  return isRecord(lease?.['spec']) ? lease['spec']['renewTime'] : undefined
}
