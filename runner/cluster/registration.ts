import type { ActionContext } from '../executor/action.ts'
import type { Lan } from '../lan/lan.ts'
import { markNodes } from './node-mark.ts'

/** A kubelet usually registers within seconds, but can take a minute on a small, busy machine. */
const MAX_POLLS = 60
const POLL_INTERVAL_MS = 1_000

/**
 * Waits until a kubelet has registered its Node, then annotates the Node. Since 1.36, `kubeadm join` returns as soon as
 * the kubelet has its certificate and does not wait for this.
 * @returns Whether the Node exists.
 */
export async function awaitRegistration(machine: string, lan: Lan, context: ActionContext): Promise<boolean> {
  const kube = await lan.kube()
  for (let poll = 0; poll < MAX_POLLS; poll++) {
    if ((await kube.get({ apiVersion: 'v1', kind: 'Node', name: machine })) !== undefined) {
      await markNodes(lan)
      return true
    }
    await lan.clock.sleep(POLL_INTERVAL_MS, context.signal)
  }
  return false
}
