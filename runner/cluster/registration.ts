import type { ActionContext } from '../executor/action.ts'
import type { Lan } from '../lan/lan.ts'
import { markNodes } from './node-mark.ts'
import { pending, waitFor } from '../clients/wait-for.ts'

/** A kubelet usually registers within seconds, but can take a minute on a small, busy machine. */
const REGISTERED_WITHIN_MS = 60_000
const POLL_INTERVAL_MS = 500

/**
 * Waits until a kubelet has registered its Node, then annotates the Node. Since 1.36, `kubeadm join` returns as soon as
 * the kubelet has its certificate and does not wait for this.
 * @returns Whether the Node exists.
 */
export async function awaitRegistration(machine: string, lan: Lan, context: ActionContext): Promise<boolean> {
  const kube = await lan.kube()
  const options = { ...context, withinMs: REGISTERED_WITHIN_MS, intervalMs: POLL_INTERVAL_MS, orElse: () => false }
  return await waitFor(lan.clock, options, async () => {
    const node = await kube.get({ apiVersion: 'v1', kind: 'Node', name: machine })
    if (node === undefined) return pending(`waiting for ${machine} to register`)
    await markNodes(lan)
    return true
  })
}
