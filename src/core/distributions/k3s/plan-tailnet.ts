import { daysUntil } from '../../health/certificates.ts'
import type { ProblemFields } from '../../base/problem.ts'
import { isMember, isUnreachableMember, type MachineView, type PlanContext } from '../../planning/context.ts'
import type { PlanDraft } from '../../planning/draft.ts'
import { listNames } from '../../base/name-list.ts'
import { needsUpgrade } from '../../planning/needs-upgrade.ts'
import { addressChanged } from '../../planning/preflight-problems.ts'
import { isInTailnet, joinedTailnet, movedInTailnet } from './tailnet.ts'
import { ifPresent } from '../../base/observed.ts'

/** Long enough to outlast a holiday. */
const KEY_EXPIRY_WARNING_DAYS = 30

/** Machines join the tailnet before K3s starts, because their Nodes use tailnet addresses. */
export function planTailnet(context: PlanContext, draft: PlanDraft): void {
  for (const view of context.machines) {
    const { machine, target, mark, host } = view
    const tailnet = joinedTailnet(context.spec, machine)
    if (tailnet === undefined || view.skipped || needsUpgrade(context, view) || ifPresent(host)?.tailnet !== undefined)
      continue
    if (isUnreachableMember(view)) continue
    const { connection, interface: device, cidr } = tailnet
    draft.add({
      id: `join-tailnet/${machine.name}`,
      step: { kind: 'join-tailnet', target, mark, connection, interface: device, cidr },
      machine: machine.name,
      // A node that dropped out of the tailnet is already unreachable for the others.
      impact: isMember(view) || view.presence === 'preexisting' ? 'live' : 'nothing',
      summary: `joins the tailnet with the key of "${connection}"`,
    })
  }
}

/** K3s does not start with a different node address. On a tailnet, that is the address that the tailnet assigned. */
export function checkNodeAddress(
  { spec }: PlanContext,
  { machine, host }: MachineView,
  nodeAddress: string,
): readonly ProblemFields[] {
  const tailnet = joinedTailnet(spec, machine)
  if (tailnet === undefined)
    return nodeAddress === machine.address ? [] : [addressChanged(machine.name, nodeAddress, machine.address)]
  if (!isInTailnet(nodeAddress, tailnet)) return [addressChanged(machine.name, nodeAddress, 'a tailnet address')]
  const address = ifPresent(host)?.tailnet
  return address === undefined || address === nodeAddress ? [] : [movedInTailnet(machine.name, nodeAddress, address)]
}

/** Machines that joined on the same day expire on the same day, which can take down all servers at once. */
export function keyExpiryNotes({ facts, machines }: PlanContext): readonly string[] {
  const expiring = machines.flatMap(({ machine: { name }, host }) => {
    const day = ifPresent(host)?.tailnetUntil
    return day === undefined || daysUntil(day, Date.parse(facts.takenAt)) > KEY_EXPIRY_WARNING_DAYS
      ? []
      : [{ name, day }]
  })
  const earliest = expiring.map(({ day }) => day).toSorted()[0]
  if (earliest === undefined) return []
  return [
    `Tailnet keys expire from ${earliest}, which makes ${listNames(expiring.map(({ name }) => name))} unreachable. Disable key expiry in the tailnet's machine list`,
  ]
}
