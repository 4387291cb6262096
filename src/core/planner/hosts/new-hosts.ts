// What the facts say about the existing machines that are about to join.
import { digest } from '../../base/canonical.ts'
import type { ProblemFields } from '../../base/problem.ts'
import type { Blueprint } from '../../model/blueprint.ts'
import { type Facts, isOfCluster } from '../../model/facts.ts'
import type { HostNeeds, UnmetRequirement } from '../../model/facts/host-requirements.ts'
import type { SshTarget } from '../../model/steps/host.ts'
import { isMember, type MachineView, type PlanContext } from '../../planning/context.ts'
import type { ClusterSpec, Machine } from '../../spec/cluster-spec.ts'
import { createPlanContext } from '../create-context.ts'
import { apiOutage, hostOutage } from '../../model/facts/observations.ts'
import { ifPresent } from '../../base/observed.ts'

/** Ties the result of an inspection to one host and to what was asked of it. */
export function requirementsDigest({ address, port, hostKey }: SshTarget, needs: HostNeeds): string {
  return digest({ address, port, hostKey, needs })
}

/** True for an existing machine that this plan joins. A VM is inspected once it has booted. */
export function isNewHost(view: MachineView): boolean {
  const hasStarted = view.host.state === 'present' && isOfCluster(view.host.value)
  return view.presence === 'preexisting' && !isMember(view) && !hasStarted && !view.skipped
}

/** The existing machines of `after` that `before` lacks, or reaches at another address or with another login. */
export function addedHosts(before: ClusterSpec | undefined, after: ClusterSpec): readonly string[] {
  const loginOf = (machine: Machine): string | undefined =>
    machine.kind === 'host'
      ? [machine.name, machine.hostName ?? machine.address, machine.port, machine.user, machine.hostKey].join(' ')
      : undefined
  const known = new Set(before?.machines.map(loginOf))
  return after.machines.filter((one) => one.kind === 'host' && !known.has(loginOf(one))).map(({ name }) => name)
}

/** `undefined` if the host was not inspected, or was inspected for a spec that asks something else of it. */
function unmetOn({ blueprint }: PlanContext, view: MachineView): readonly UnmetRequirement[] | undefined {
  const inspected = ifPresent(view.host)?.requirements
  const needs = inspected && blueprint.hostNeeds?.(view.machine.name)
  return needs && inspected.digest === requirementsDigest(view.target, needs) ? inspected.unmet : undefined
}

export function checkNewHosts(context: PlanContext): readonly ProblemFields[] {
  return context.machines.filter(isNewHost).flatMap((view) =>
    (unmetOn(context, view) ?? [])
      // `checkPlatforms` reports it, for VMs too.
      .filter(({ code }) => code !== 'plan.unsupported-host')
      .map((unmet): ProblemFields => ({ ...unmet, where: view.machine.name, retry: 'later' })),
  )
}

/** The new hosts of which the facts do not say whether they meet the requirements. */
export function uninspectedHosts(spec: ClusterSpec, blueprint: Blueprint, facts: Facts): readonly string[] {
  if (spec.imported !== undefined || spec.lifecycle === 'destroy' || facts.detached !== undefined) return []
  const context = createPlanContext(spec, blueprint, facts)
  // Without the API, an unreachable member looks like a new host.
  const mayBeMember = ({ host }: MachineView): boolean =>
    apiOutage(facts) !== undefined && hostOutage(host) !== undefined
  return context.machines
    .filter((view) => isNewHost(view) && !mayBeMember(view) && unmetOn(context, view) === undefined)
    .map(({ machine }) => machine.name)
}
