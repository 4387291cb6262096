import type { Facts } from '../../../src/core/model/facts.ts'
import type { Plan } from '../../../src/core/model/plan.ts'
import { Problem } from '../../../src/core/model/problem.ts'
import type { ClusterSpec } from '../../../src/core/spec/cluster-spec.ts'
import { IMPACTS, type PlannedStep, type Step, hasRole } from '../../../src/core/model/step.ts'
import { isCidrMember } from '../../../src/core/spec/ipv4.ts'
import type { RunnerConfig } from '../../config.ts'
import { providers } from '../../providers/index.ts'

/**
 * Checks a plan against `runner.yaml`. Anything that is not listed is denied.
 * @param facts - The facts that the plan was made from. They locate the existing VMs and disks.
 * @returns every violation, so that the file needs only one edit. Empty if the plan may run.
 */
export function policyProblems(
  plan: Plan,
  facts: Facts,
  repository: string | undefined,
  config: RunnerConfig,
): readonly Problem[] {
  const violations = [...clusterViolations(plan.cluster, repository, config)]
  const { allow } = config
  for (const planned of plan.steps)
    violations.push(...stepViolations(planned, facts, config).map((why) => `${planned.id}: ${why}`))
  const destroyed = plan.steps.filter(({ step }) => hasRole(step.kind, 'destroy')).length
  if (destroyed > allow.destroys)
    violations.push(`it destroys ${destroyed} machines, \`allow.destroys\` is ${allow.destroys}`)
  return violations.map((why) => denied(`this runner's policy denies the plan: ${why}`, config))
}

/**
 * Checks a cluster against `runner.yaml` before gathering facts, which involves logging in to its machines.
 * @returns every violation. Empty if the runner may connect to all machines.
 */
export function siteProblems(
  { name, machines }: Pick<ClusterSpec, 'name' | 'machines'>,
  repository: string | undefined,
  config: RunnerConfig,
): readonly Problem[] {
  const hosts = machines
    .filter(({ address, hostName }) => address !== hostName && !allowedHost(address, config.allow.hosts))
    .map((machine) => `${machine.name}: ${machine.address} is not in \`allow.hosts\``)
  return [...clusterViolations(name, repository, config), ...hosts].map((why) =>
    denied(`this runner's policy denies access to ${name}: ${why}`, config),
  )
}

function clusterViolations(cluster: string, repository: string | undefined, config: RunnerConfig): readonly string[] {
  const violations: string[] = []
  if (repository !== undefined && !config.repositories.includes(repository))
    violations.push(`repository "${repository}" is not in \`repositories\``)
  if (!config.clusters.includes('*') && !config.clusters.includes(cluster))
    violations.push(`cluster "${cluster}" is not in \`clusters\``)
  return violations
}

function denied(what: string, { file }: RunnerConfig): Problem {
  return new Problem({
    code: 'runner.denied',
    what,
    where: file,
    remedy: `If this is intended, allow it in ${file} on the runner.`,
    retry: 'later',
  })
}

function stepViolations(
  { step, impact }: PlannedStep,
  facts: Facts,
  { allow, connections }: RunnerConfig,
): readonly string[] {
  const violations: string[] = []
  if (allow.steps !== 'all' && !allow.steps.includes(step.kind))
    violations.push(`steps of kind ${step.kind} are not in \`allow.steps\``)
  // `allow.destroys` limits the steps that destroy.
  if (IMPACTS.indexOf(impact) > IMPACTS.indexOf(allow.impact) && !hasRole(step.kind, 'destroy'))
    violations.push(`its impact is ${impact}, \`allow.impact\` is ${allow.impact}`)
  if ('connection' in step) {
    const kind = providers.find(({ actions }) => step.kind in actions)?.name ?? 'tailnet'
    const known = Object.hasOwn(connections, step.connection) ? connections[step.connection] : undefined
    if (known?.kind !== kind) violations.push(`there is no connection "${step.connection}" of kind ${kind}`)
  }
  for (const provider of providers) violations.push(...provider.allowListViolations(step, facts, allow))
  if ('address' in step && !allowedHost(step.address.split('/')[0] ?? '', allow.hosts))
    violations.push(`${step.address} is not in \`allow.hosts\``)
  const address = addressOf(step)
  // A host name is checked when it is resolved, and the SSH client dials only addresses.
  if (address !== undefined && !/(?:^|\.)[a-z][^.]*$/.test(address) && !allowedHost(address, allow.hosts))
    violations.push(`${address} is not in \`allow.hosts\``)
  return [...new Set(violations)]
}

function addressOf(step: Step): string | undefined {
  return 'target' in step ? step.target?.address : undefined
}

/** Whether an IPv4 address or name is listed itself or lies in a listed CIDR. */
export function allowedHost(host: string, list: readonly string[]): boolean {
  return list.some((entry) => (entry.includes('/') ? isCidrMember(host, entry) : entry === host))
}
