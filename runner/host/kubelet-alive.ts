import { isRecord } from '../../src/core/base/records.ts'
import { conditionOf } from '../../src/core/model/conditions.ts'
import { Problem } from '../../src/core/base/problem.ts'
import { pending, waitFor } from '../clients/wait-for.ts'
import type { ActionContext } from '../executor/action.ts'
import type { KubeApi } from '../clients/kube-api.ts'
import type { Lan } from '../lan/lan.ts'

/** A kubelet renews its Lease every 10 s, and retries within 7 s if the API server is busy. */
const WATCH_MS = 25_000
const POLL_MS = 2_500

/**
 * True if the kubelet renews its Lease while this function watches. The Ready condition stays true for up to a minute
 * after a machine is lost, and timestamps cannot be compared because the runner's clock may differ from the cluster's.
 */
export async function kubeletAlive(
  node: string,
  lan: Lan,
  context: Pick<ActionContext, 'signal'> & Partial<ActionContext>,
): Promise<boolean> {
  const kube = await lan.kube()
  const object = await kube.get({ apiVersion: 'v1', kind: 'Node', name: node })
  // Kubernetes has already marked the node unreachable.
  if (conditionOf(object, 'Ready')?.status === 'Unknown') return false
  const before = await leaseRenewTime(node, kube)
  if (before === undefined) return false
  // Polls are counted, so that slow responses cannot use up the time and make a live kubelet look dead.
  let pauses = 0
  return await waitFor(lan.clock, { deadline: Infinity, ...context, intervalMs: POLL_MS }, async () => {
    if ((await leaseRenewTime(node, kube)) !== before) return true
    return pauses++ * POLL_MS < WATCH_MS ? pending(`checking whether ${node} is really down`) : false
  })
}

/**
 * Waits until a machine's kubelet renews its Lease, which also requires a working API server. Returns at
 * once if the machine is not a node.
 * @throws Problem `kube.node-not-back`
 */
export async function awaitKubelet(node: string, lan: Lan, context: ActionContext, withinMs: number): Promise<void> {
  if (lan.keys.kubeconfig() === undefined) return
  let before: unknown
  await waitFor(lan.clock, { ...context, withinMs, intervalMs: POLL_MS }, async () => {
    const now = await heartbeat(node, lan)
    if (now === 'no node' || (before !== undefined && now !== undefined && now !== before)) return undefined
    before ??= now
    return pending(`waiting for the kubelet of ${node}`, {
      code: 'kube.node-not-back',
      what: `the kubelet of ${node} did not report within ${Math.round(withinMs / 60_000)} minutes`,
      where: node,
      remedy: `Check \`journalctl -u kubelet\` (\`-u k3s\` for K3s) on ${node}.`,
      next: 'apply',
    })
  })
}

/** The Lease's renew time, `no node`, or `undefined` while the API is unreachable. */
async function heartbeat(node: string, lan: Lan): Promise<unknown> {
  try {
    const kube = await lan.kube()
    const object = await kube.get({ apiVersion: 'v1', kind: 'Node', name: node })
    return object === undefined ? 'no node' : await leaseRenewTime(node, kube)
  } catch (error) {
    if (error instanceof Problem && error.retry === 'now') return undefined
    throw error
  }
}

export async function leaseRenewTime(node: string, kube: KubeApi): Promise<unknown> {
  const lease = await kube.get({
    apiVersion: 'coordination.k8s.io/v1',
    kind: 'Lease',
    namespace: 'kube-node-lease',
    name: node,
  })
  return isRecord(lease?.['spec']) ? lease['spec']['renewTime'] : undefined
}
