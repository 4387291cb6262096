import { getOwn } from '../base/records.ts'
import type { NodeFacts } from '../model/facts.ts'
import type { ProblemFields } from '../base/problem.ts'
import { expiredControlPlanes } from '../planner/certificates.ts'
import { isMember, type MachineView, type PlanContext } from '../planning/context.ts'
import { listNames } from '../base/name-list.ts'
import { needsUpgrade } from '../planning/needs-upgrade.ts'
import { observeCluster } from '../model/facts/observations.ts'

/**
 * Why no node may be taken out of service while nobody watches, if there is a reason.
 * @param unfinished - The machine that an earlier unattended run may have left cordoned.
 */
export function healthProblem(context: PlanContext, unfinished: string | undefined): ProblemFields | undefined {
  const reasons = unhealthyReasons(context, unfinished)
  if (reasons.length === 0) return undefined
  return {
    code: 'updates.unhealthy',
    what: `the cluster is not healthy: ${listNames(reasons)}`,
    remedy: `Run \`slipway status ${context.spec.name}\` on the runner to find the cause.`,
    retry: 'later',
  }
}

function unhealthyReasons(context: PlanContext, unfinished: string | undefined): readonly string[] {
  const { facts, machines, leaving, unmanagedNodes } = context
  const cluster = observeCluster(facts)
  if (cluster.state !== 'present') return ['its API is unreachable']
  const { nodes } = cluster.value
  const describe = (name: string, fault: string | undefined): readonly string[] =>
    fault === undefined ? [] : [`${name} ${fault}`]
  return [
    ...machines.flatMap((view) => describe(view.machine.name, machineFault(context, view, unfinished))),
    ...expiredControlPlanes(context).flatMap(({ machine }) => describe(machine.name, 'has expired certificates')),
    // The quorum gate knows only the control planes of the spec.
    ...leaving.flatMap(({ name }) => describe(name, 'is not in the applied spec')),
    ...unmanagedNodes.flatMap((name) => describe(name, nodeFault(getOwn(nodes, name)))),
  ]
}

function machineFault(context: PlanContext, view: MachineView, unfinished: string | undefined): string | undefined {
  const { machine, host, node, skipped } = view
  if (skipped && machine.role === 'worker') return undefined
  if (host.state !== 'present') return 'is unreachable'
  if (!isMember(view) || host.value.joining === true) return 'has not joined'
  if (needsUpgrade(context, view)) return 'does not run the Kubernetes version of the applied spec'
  const mayBeCordoned = node?.drained === true ? machine.name === unfinished : machine.workstation === true
  return nodeFault(node) ?? (node?.unschedulable === true && !mayBeCordoned ? 'is cordoned' : undefined)
}

function nodeFault(node: NodeFacts | undefined): string | undefined {
  if (node?.ready !== true) return 'is not Ready'
  return node.pressure === undefined ? undefined : `is under ${node.pressure} pressure`
}
