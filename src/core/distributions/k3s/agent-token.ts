import type { PlanContext } from '../../planning/context.ts'
import { ifPresent } from '../../base/observed.ts'

/** A run never adds the agent token by itself: the server token has to be rotated too, and every node restarted. */
export function agentTokenNotes({ spec, machines }: PlanContext): readonly string[] {
  const hasAgents = machines.some(({ machine }) => machine.role === 'worker')
  if (!hasAgents || !machines.some(({ host }) => ifPresent(host)?.sharedK3sToken === true)) return []
  return [
    `The K3s agents of ${spec.name} join with the server token, which grants full administrator access. To change that, follow "Add an agent token to an existing cluster" in docs/how-to/k3s.md`,
  ]
}
