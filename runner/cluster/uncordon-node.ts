import { isRecord } from '../../src/core/base/records.ts'
import { conditionOf, statusOf } from '../../src/core/model/conditions.ts'
import type { KubeObject } from '../../src/core/model/component.ts'
import type { KubeApi } from '../clients/kube-api.ts'
import type { Action } from '../executor/action.ts'
import type { Lan } from '../lan/lan.ts'
import { DRAINED_ANNOTATION } from './node-mark.ts'
import { pending, waitFor } from '../clients/wait-for.ts'

/** An upgraded kubelet restarts every container on the node and pulls any missing images. */
const TIMEOUT_MS = 10 * 60_000

export const uncordonNode: Action<'uncordon-node', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check(step, lan) {
    const node = await (await lan.kube()).get({ apiVersion: 'v1', kind: 'Node', name: step.node })
    return unmetConditions(node, step.kubernetesVersion).length === 0 &&
      node?.metadata.annotations?.[DRAINED_ANNOTATION] === undefined
      ? 'done'
      : 'needed'
  },
  async apply(step, lan, context) {
    const kube = await lan.kube()
    const ref = { apiVersion: 'v1', kind: 'Node', name: step.node }
    await waitFor(lan.clock, context, async () => {
      const live = await kube.get(ref)
      const waiting = unmetConditions(live, step.kubernetesVersion).join(' and ')
      if (waiting === '') return undefined
      return pending(`waiting for ${waiting}`, {
        code: 'kube.node-not-back',
        what: `${step.node} did not come back: still waiting for ${waiting}`,
        where: step.node,
        remedy: `Check \`journalctl -u kubelet\` on ${step.node}. No other node is changed until it is back.`,
        next: 'apply',
      })
    })
    await uncordon(kube, step.node)
  },
}

/** Uncordons a node that Slipway drained. One that the user cordoned stays cordoned. */
export async function uncordon(kube: KubeApi, name: string): Promise<void> {
  const ref = { apiVersion: 'v1', kind: 'Node', name }
  if ((await kube.get(ref))?.metadata.annotations?.[DRAINED_ANNOTATION] === undefined) return
  await kube.patch(ref, { metadata: { annotations: { [DRAINED_ANNOTATION]: null } }, spec: { unschedulable: null } })
}

function unmetConditions(node: KubeObject | undefined, version: string): readonly string[] {
  if (node === undefined) return ['its Node']
  const info = statusOf(node)['nodeInfo']
  const kubelet = isRecord(info) ? info['kubeletVersion'] : undefined
  return [
    ...(kubelet === `v${version}` ? [] : [`kubelet ${version}`]),
    ...(conditionOf(node, 'Ready')?.status === 'True' ? [] : ['Ready']),
  ]
}
