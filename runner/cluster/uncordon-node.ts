import { conditionOf, isRecord, statusOf } from '../../src/core/model/conditions.ts'
import type { KubeObject } from '../../src/core/model/component.ts'
import { Problem } from '../../src/core/model/problem.ts'
import type { Action } from '../executor/action.ts'
import type { Lan } from '../lan/lan.ts'
import { DRAINED_ANNOTATION } from './node-mark.ts'

/** An upgraded kubelet restarts every container on the node and pulls any missing images. */
const TIMEOUT_MS = 10 * 60_000
const POLL_INTERVAL_MS = 2_000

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
    for (;;) {
      const node = await kube.get(ref)
      const waiting = unmetConditions(node, step.kubernetesVersion)
      if (waiting.length === 0) {
        // A node that the user cordoned stays cordoned.
        if (node?.metadata.annotations?.[DRAINED_ANNOTATION] === undefined) return
        await kube.patch(ref, {
          metadata: { annotations: { [DRAINED_ANNOTATION]: null } },
          spec: { unschedulable: null },
        })
        return
      }
      context.progress(`waiting for ${waiting.join(' and ')}`)
      if (lan.clock.now() > context.deadline - POLL_INTERVAL_MS * 2)
        throw new Problem({
          code: 'kube.node-not-back',
          what: `${step.node} did not come back: still waiting for ${waiting.join(' and ')}`,
          where: step.node,
          remedy: `Check \`journalctl -u kubelet\` on ${step.node}, then comment \`/slipway apply\`. No other node is changed until it is back.`,
          retry: 'later',
        })
      await lan.clock.sleep(POLL_INTERVAL_MS, context.signal)
    }
  },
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
