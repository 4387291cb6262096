import type { ProblemFields } from '../../base/problem.ts'
import { isMember, type PlanContext } from '../../planning/context.ts'
import { listNames } from '../../base/name-list.ts'
import { apiOutage, apiResponds, hostOutage, observeHost } from '../../model/facts/observations.ts'

/** What to do about machines that refuse a runner which has no credentials for their cluster. */
export function refusedLoginRemedy(cluster: string, publicKey = 'see `slipway doctor`'): string {
  return `If ${cluster} is running and its runner was lost, run \`slipway recover ${cluster}\` with a backup. Otherwise add the runner's public key to \`~/.ssh/authorized_keys\` on each machine: ${publicKey}`
}

/** A machine that refuses the login may run the cluster, so a plan must not treat the cluster as new. */
export function checkLogins({ spec, facts, machines }: PlanContext): readonly ProblemFields[] {
  if (apiResponds(facts)) return []
  const refuses = (name: string): boolean => hostOutage(observeHost(facts, name))?.loginRefused === true
  const controlPlanes = spec.machines.filter(({ role }) => role === 'control-plane')
  // The cluster is known to exist, and a control plane that accepts the runner may be enough to bring its API back.
  if (apiOutage(facts) !== undefined && !controlPlanes.every(({ name }) => refuses(name))) return []
  const names = machines
    .filter(({ machine }) => !machine.optional && refuses(machine.name))
    .map(({ machine }) => machine.name)
  if (names.length === 0) return []
  return [
    {
      code: 'plan.login-refused',
      what: `the runner's SSH login is refused on ${listNames(names)}, so the state of cluster ${spec.name} is unknown`,
      remedy: refusedLoginRemedy(spec.name),
      retry: 'later',
    },
  ]
}

/** The run would stop at a new host whose user cannot become root. For a node it is only a note, as if it were offline. */
export function checkSudo({ facts, machines }: PlanContext): readonly ProblemFields[] {
  // Without the API, nodes cannot be told from new hosts.
  if (apiOutage(facts) !== undefined) return []
  return machines.flatMap((view) => {
    const problem = hostOutage(view.host)?.sudoProblem
    const isNewHost = view.presence === 'preexisting' && !view.machine.optional && !isMember(view)
    return problem !== undefined && isNewHost ? [{ ...problem, where: view.machine.name, retry: 'later' } as const] : []
  })
}
