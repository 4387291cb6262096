import { joinedTailnet } from './tailnet.ts'
import { needsUpgrade } from '../../planner/needs-upgrade.ts'
import type { PlanDraft } from '../../planner/draft.ts'
import { isMember, type PlanContext } from '../../planner/context.ts'

/** Machines that are not in the tailnet join it before K3s starts: their nodes have its addresses. */
export function planTailnet(situation: PlanContext, draft: PlanDraft): void {
  for (const view of situation.machines) {
    const { machine, target, mark, host } = view
    const tailnet = joinedTailnet(situation.spec, machine)
    if (tailnet === undefined || view.skipped || needsUpgrade(situation, view) || host?.tailnet !== undefined) continue
    const { connection, interface: device, cidr } = tailnet
    draft.add({
      id: `join-tailnet/${machine.name}`,
      step: { kind: 'join-tailnet', target, mark, connection, interface: device, cidr },
      machine: machine.name,
      // A node that fell out of it is not reached by the others now.
      impact: isMember(view) || machine.kind === 'host' ? 'live' : 'nothing',
      summary: `joins the tailnet with the key of "${connection}"`,
    })
  }
}
