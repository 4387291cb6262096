import type { ActionContext } from '../executor/action.ts'
import type { Lan } from '../clients/lan.ts'
import { markNodes } from './node-mark.ts'

/** A kubelet registers its node within seconds of its start; a small machine that is busy takes up to a minute. */
const LOOKS = 60
const LOOK_AGAIN_MS = 1_000

/**
 * Waits until a kubelet that was started has registered its node, and marks the node as ours. From 1.36 on kubeadm does
 * not wait for it: its join ends as soon as the kubelet has its certificate.
 * @returns Whether the Node is there.
 */
export async function awaitRegistration(machine: string, lan: Lan, context: ActionContext): Promise<boolean> {
  const kube = await lan.kube()
  for (let look = 0; look < LOOKS; look++) {
    if ((await kube.get({ apiVersion: 'v1', kind: 'Node', name: machine })) !== undefined) {
      await markNodes(lan)
      return true
    }
    await lan.clock.sleep(LOOK_AGAIN_MS, context.signal)
  }
  return false
}
