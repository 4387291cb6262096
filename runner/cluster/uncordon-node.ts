import { conditionOf, isRecord, statusOf } from '../../src/core/model/conditions.ts'
import type { KubeObject } from '../../src/core/model/component.ts'
import { Problem } from '../../src/core/model/problem.ts'
import type { Action } from '../executor/action.ts'
import type { Lan } from '../clients/lan.ts'
import { DRAINED_ANNOTATION } from './node-mark.ts'

/** A new kubelet starts every container of the node again, and pulls what it has not. */
const TIMEOUT_MS = 10 * 60_000
const LOOK_AGAIN_MS = 2_000

export const uncordonNode: Action<'uncordon-node', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check(step, lan) {
    const node = await (await lan.kube()).get({ apiVersion: 'v1', kind: 'Node', name: step.node })
    return missing(node, step.kubernetesVersion).length === 0 &&
      node?.metadata.annotations?.[DRAINED_ANNOTATION] === undefined
      ? 'done'
      : 'needed'
  },
  async apply(step, lan, context) {
    const kube = await lan.kube()
    const ref = { apiVersion: 'v1', kind: 'Node', name: step.node }
    for (;;) {
      const node = await kube.get(ref)
      const waiting = missing(node, step.kubernetesVersion)
      if (waiting.length === 0) {
        // Who was cordoned by somebody else before stays so.
        if (node?.metadata.annotations?.[DRAINED_ANNOTATION] === undefined) return
        await kube.patch(ref, {
          metadata: { annotations: { [DRAINED_ANNOTATION]: null } },
          spec: { unschedulable: null },
        })
        return
      }
      context.progress(`waiting for ${waiting.join(' and ')}`)
      if (lan.clock.now() > context.deadline - LOOK_AGAIN_MS * 2)
        throw new Problem({
          code: 'kube.node-not-back',
          what: `${step.node} did not come back: still waiting for ${waiting.join(' and ')}`,
          where: step.node,
          remedy: `See \`journalctl -u kubelet\` on ${step.node}, then comment \`/slipway apply\`. No other node is touched before it is back.`,
          retry: 'later',
        })
      await lan.clock.sleep(LOOK_AGAIN_MS, context.signal)
    }
  },
}

function missing(node: KubeObject | undefined, version: string): readonly string[] {
  if (node === undefined) return ['its Node']
  const info = statusOf(node)['nodeInfo']
  const kubelet = isRecord(info) ? info['kubeletVersion'] : undefined
  return [
    ...(kubelet === `v${version}` ? [] : [`kubelet ${version}`]),
    ...(conditionOf(node, 'Ready')?.status === 'True' ? [] : ['Ready']),
  ]
}
