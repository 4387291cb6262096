import { digest } from '../../src/core/base/canonical.ts'
import { textAt } from '../../src/core/base/records.ts'
import type { KubeObject } from '../../src/core/model/component.ts'
import type { Step } from '../../src/core/model/step.ts'
import { REPLACED_LABEL } from '../../src/core/model/steps/node.ts'
import type { Action } from '../executor/action.ts'
import { admitSuccessors } from '../host/firewall/admit.ts'
import type { Lan } from '../lan/lan.ts'

const TIMEOUT_MS = 3 * 60_000
const LABEL_CHARACTERS = 16

export const admitControlPlane: Action<'admit-control-plane', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check(step, lan) {
    const node = await (await lan.kube()).get({ apiVersion: 'v1', kind: 'Node', name: step.node })
    return node === undefined || node.metadata.labels?.[REPLACED_LABEL] === admission(step, node) ? 'done' : 'needed'
  },
  async apply(step, lan, context) {
    const kube = await lan.kube()
    const ref = { apiVersion: 'v1', kind: 'Node', name: step.node }
    const node = await kube.get(ref)
    if (node === undefined) return
    await admitSuccessors(step, lan, context)
    await kube.patch(ref, { metadata: { labels: { [REPLACED_LABEL]: admission(step, node) } } })
  },
}

/** Covers the boot ID, because the added rules last only until the host reboots. */
function admission({ rules }: Step<'admit-control-plane'>, node: KubeObject): string {
  return digest([rules, textAt(node, 'status', 'nodeInfo', 'bootID')]).slice(-LABEL_CHARACTERS)
}
