import type { ProblemFields } from '../../model/problem.ts'
import { listNames } from '../name-list.ts'
import { isResponsive, isMember, type MachineView, type PlanContext } from '../context.ts'

/**
 * Workers that leave while none of those that stay or come is there to take their pods. Where the spec has no such machine
 * at all, people want it so, and a note says what becomes of the pods.
 */
export function checkRemainingCapacity({ machines, leaving, foreign }: PlanContext): readonly ProblemFields[] {
  const goes = leaving.filter(({ node }) => node?.role === 'worker').map(({ name }) => name)
  const others = machines.filter(takesPods)
  if (goes.length === 0 || foreign.length > 0 || others.length === 0 || others.some(isThere)) return []
  const names = listNames(others.map(({ machine }) => machine.name))
  const [silent, whom] = others.length === 1 ? ['does not answer', names] : ['do not answer', 'one of them']
  return [
    {
      code: 'plan.no-refuge',
      what: `${listNames(goes)} would leave, and nobody is there to take the pods: ${names} ${silent}`,
      where: goes[0] ?? '',
      remedy: `Bring ${whom} back first.`,
      retry: 'later',
    },
  ]
}

/** Control planes take pods where nobody keeps pods off them. */
function takesPods({ machine, node }: MachineView): boolean {
  const taints = node === undefined ? machine.taints : node.taints
  if (machine.role === 'control-plane' && node === undefined) return false
  return !taints.some(({ effect }) => effect !== 'PreferNoSchedule')
}

/** One that is yet to join is waited for; an optional one that is switched off is not. */
function isThere(view: MachineView): boolean {
  return !view.skipped && (!isMember(view) || isResponsive(view))
}
