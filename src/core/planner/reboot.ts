import { listNames } from '../base/name-list.ts'
import { Problem } from '../base/problem.ts'
import { bareVersion } from '../catalog/kubernetes-version.ts'
import type { Blueprint } from '../model/blueprint.ts'
import type { Facts, NodeFacts } from '../model/facts.ts'
import { digestSpec, finalizePlan, type Plan } from '../model/plan.ts'
import { isMember, type MachineView, type PlanContext } from '../planning/context.ts'
import { PlanDraft } from '../planning/draft.ts'
import type { BuiltSpec } from '../spec/cluster-spec.ts'
import { createPlanContext } from './create-context.ts'
import { blockedDrainNotes } from './disruption-budgets.ts'
import { machineImpacts } from './impacts.ts'
import { planDrain, planUncordon } from './upgrade.ts'
import { apiOutage, observeCluster } from '../model/facts/observations.ts'
import { ifPresent } from '../base/observed.ts'

/** What a probe of the host found. */
export interface RebootProbe {
  readonly bootId: string
  readonly isRunnerHost: boolean
}

/**
 * Plans the drain, reboot and uncordon of one node. No difference between the spec and the facts leads to a step.
 * @throws Problem `reboot.unsafe`, `reboot.runner-host`
 */
export function planReboot(
  { spec, blueprint, facts }: { readonly spec: BuiltSpec; readonly blueprint: Blueprint; readonly facts: Facts },
  name: string,
  { bootId, isRunnerHost }: RebootProbe,
): Plan {
  if (isRunnerHost) throw runnerHostProblem(name)
  const context = createPlanContext(spec, blueprint, facts)
  const view = context.machines.find(({ machine }) => machine.name === name)
  if (view === undefined) throw new TypeError(`${spec.name} has no machine ${name}`)
  const node = rebootableNode(context, view)
  const draft = new PlanDraft()
  planDrain(context, draft, view, [])
  draft.add({
    id: `reboot-host/${name}`,
    step: { kind: 'reboot-host', target: view.target, mark: view.mark, bootId },
    machine: name,
    impact: 'reboot',
    summary: 'rebooted',
  })
  // The spec may ask for an upgrade that has not been applied, so the node comes back with the version that it has.
  const kubernetes = { ...spec.kubernetes, version: bareVersion(node.kubeletVersion) }
  planUncordon({ ...context, spec: { ...spec, kubernetes } }, draft, view)
  const { steps } = draft
  return finalizePlan({
    cluster: spec.name,
    specDigest: digestSpec(spec),
    steps,
    machines: machineImpacts({ ...context, machines: [view], leaving: [] }, steps),
    destroys: [],
    notes: [...outageNotes(context, view, draft), ...blockedDrainNotes(context, steps)],
  })
}

/** The node itself may be NotReady, which is a common reason to reboot it. */
function rebootableNode({ spec, facts }: PlanContext, view: MachineView): NodeFacts {
  const { machine, node, host } = view
  const unsafe = (reason: string, remedy: string): Problem =>
    new Problem({ code: 'reboot.unsafe', what: `cannot reboot ${machine.name}: ${reason}`, remedy, retry: 'later' })
  const error = apiOutage(facts)?.error
  const cause = error === undefined ? '' : ` (${error})`
  const byHand = `To reboot it without any check, run \`slipway ssh ${machine.name} -- sudo reboot\`.`
  const cluster = observeCluster(facts)
  if (cluster.state !== 'present')
    throw unsafe(
      `the Kubernetes API is unreachable, so it cannot be drained${cause}`,
      `Run \`slipway doctor\`. ${byHand}`,
    )
  if (node === undefined || !isMember(view) || ifPresent(host)?.joining === true)
    throw unsafe(`it is not a node of ${spec.name}`, byHand)
  if (ifPresent(host)?.upgrading !== undefined)
    throw unsafe('its Kubernetes upgrade is unfinished', 'Finish that run first.')
  const nodes = Object.entries(cluster.value.nodes)
  const drained = nodes.filter(
    ([name, other]) => name !== machine.name && other.drained === true && other.unschedulable,
  )
  if (drained.length > 0)
    throw unsafe(
      `a change of ${listNames(drained.map(([name]) => name))} is running or was interrupted`,
      'Finish that change first, so that only one node is out of service.',
    )
  if (node.role !== 'control-plane') return node
  const controlPlanes = nodes.filter(([, { role }]) => role === 'control-plane').map(([name]) => name)
  if (controlPlanes.length === 2)
    throw unsafe('with two control planes, etcd would lose quorum', 'Finish adding or removing a control plane first.')
  // The quorum gate knows only the control planes of the spec.
  const unlisted = controlPlanes.filter(
    (name) => !spec.machines.some((one) => one.name === name && one.role === 'control-plane'),
  )
  if (unlisted.length > 0)
    throw unsafe(
      `the cluster file lacks control planes that the cluster has (${listNames(unlisted)}), so quorum cannot be checked`,
      'Check out the commit that was last applied.',
    )
  return node
}

function outageNotes({ facts }: PlanContext, { machine, node }: MachineView, draft: PlanDraft): readonly string[] {
  const controlPlanes = Object.values(ifPresent(observeCluster(facts))?.nodes ?? {}).filter(
    ({ role }) => role === 'control-plane',
  )
  const stopsApi = node?.role === 'control-plane' && controlPlanes.length === 1
  const isCordonedByUser = node?.unschedulable === true && node.drained !== true
  return [
    ...(stopsApi ? [`The Kubernetes API is down until ${machine.name} is back`] : []),
    ...(draft.ids('drain-node').length === 0 ? ['No other node can take its pods, so they stop until it is back'] : []),
    ...(isCordonedByUser ? [`${machine.name} stays cordoned, because Slipway did not cordon it`] : []),
  ]
}

function runnerHostProblem(name: string): Problem {
  return new Problem({
    code: 'reboot.runner-host',
    what: `cannot reboot ${name}: this command runs on it, so nothing would check or uncordon it afterwards`,
    remedy: `Check that the other nodes are Ready. Then run \`kubectl drain ${name} --ignore-daemonsets\`, \`sudo reboot\` and, when it is back, \`kubectl uncordon ${name}\`.`,
    retry: 'never',
  })
}
