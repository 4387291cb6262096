import { listNames } from '../base/name-list.ts'
import { distributionOf, environmentOf } from '../distributions/index.ts'
import { hasRole, kindsWithRole, type StepId } from '../model/step.ts'
import { type ClusterEndpoint, parseEndpoint } from '../model/steps/endpoint.ts'
import {
  hasFullyJoined,
  isClusterLost,
  isHostUnreachable,
  isMember,
  type MachineView,
  type PlanContext,
} from '../planning/context.ts'
import type { PlanDraft } from '../planning/draft.ts'
import { apiResponds, clusterOr } from '../model/facts/observations.ts'
import { ifPresent } from '../base/observed.ts'
import { lastControlPlanes } from './control-planes/replacement.ts'

/** Creates the cluster on the first control plane, if there is none yet. */
export function planInit(context: PlanContext, draft: PlanDraft): void {
  const { spec, facts, firstControlPlane: view } = context
  if (apiResponds(facts) || view === undefined) return
  const lost = isClusterLost(context)
  const fields = { ...membershipFields(context, view), ...(lost ? { anew: true as const } : {}) }
  const step = distributionOf(spec).initStep(context, view, fields)
  draft.add({
    id: `${step.kind}/${view.machine.name}`,
    step,
    machine: view.machine.name,
    impact: lost ? 'data-loss' : 'nothing',
    summary: `${lost ? `replaces the lost cluster ${spec.name} with an empty one` : 'starts the cluster'}: Kubernetes ${spec.kubernetes.version}`,
    uses: [`etcd:${spec.name}`],
  })
}

/** The step that creates the cluster, if the plan has one. Steps that need the API wait for it. */
export function initIds(draft: PlanDraft): readonly StepId[] {
  return draft.ids(...kindsWithRole('init'))
}

/**
 * Joins new machines and resumes interrupted joins. Workers join in parallel once the API is up. Control planes join one
 * at a time, because etcd accepts one learner at a time.
 */
export function planJoins(context: PlanContext, draft: PlanDraft): void {
  const creates = initIds(draft).length > 0
  let previous: readonly StepId[] = []
  for (const view of context.machines) {
    if (isMember(view) && !canResumeJoin(context, view)) continue
    if (view.skipped || (view === context.firstControlPlane && creates)) continue
    if (view.machine.role === 'control-plane') previous = [planJoin(context, draft, view, previous)]
    else planJoin(context, draft, view)
  }
}

export function planJoin(
  context: PlanContext,
  draft: PlanDraft,
  view: MachineView,
  after: readonly StepId[] = [],
): StepId {
  const { spec } = context
  const { name, role } = view.machine
  const controlPlane = role === 'control-plane'
  const fields = { ...membershipFields(context, view), ...endpointDuringMove(context, draft), role }
  const step = distributionOf(spec).joinStep(context, view, fields)
  const id = `${step.kind}/${name}`
  draft.add({
    id,
    step,
    // A kubelet must not be newer than the API servers, and etcd handles one membership change at a time.
    after: [
      ...after,
      ...initIds(draft),
      ...draft.ids('uncordon-node'),
      ...(controlPlane ? [...draft.ids('remove-node'), ...controlPlanePreparations(context)] : []),
    ],
    machine: name,
    impact: 'nothing',
    summary: controlPlane ? 'joins as control plane' : 'joins as worker',
    uses: controlPlane ? [`etcd:${spec.name}`] : [],
  })
  return id
}

/** A machine that joins before a move of the endpoint has finished uses the endpoint that the runner does. */
function endpointDuringMove({ facts }: PlanContext, draft: PlanDraft): { readonly endpoint?: ClusterEndpoint } {
  const isMoving = draft.ids('begin-endpoint-move').length > draft.ids('finish-endpoint-move').length
  const current = clusterOr(facts, 'as-new')?.made?.endpoint
  return isMoving && current !== undefined ? { endpoint: parseEndpoint(current) } : {}
}

function membershipFields({ spec: { name, kubernetes, endpoint } }: PlanContext, { target, mark }: MachineView) {
  return {
    target,
    mark,
    cluster: name,
    kubernetesVersion: kubernetes.version,
    endpoint: { host: endpoint.host, port: endpoint.port },
  }
}

/**
 * A new control plane waits until the existing ones are prepared: their firewalls must admit it to etcd, and K3s rejects
 * a server whose settings differ from theirs. An unreachable control plane does not block the join.
 */
function controlPlanePreparations({ machines }: PlanContext): readonly StepId[] {
  return machines
    .filter((view) => isMember(view) && view.machine.role === 'control-plane' && view.host.state === 'present')
    .map(({ machine }): StepId => `prepare-host/${machine.name}`)
}

/**
 * True if the machine has a Node but its join was interrupted. Resuming needs another, fully joined control plane, so a
 * sole control plane is left as it is.
 */
function canResumeJoin(context: PlanContext, view: MachineView): boolean {
  const oneStays = context.machines.some((other) => other.machine.role === 'control-plane' && hasFullyJoined(other))
  return ifPresent(view.host)?.joining === true && (oneStays || lastControlPlanes(context).length > 0)
}

/** Ends every plan that is not empty. */
export function planAwaitCluster({ spec, facts, machines }: PlanContext, draft: PlanDraft): void {
  if (draft.steps.length === 0) return
  // Only a plan that adds a node or moves pods anyway may move one more.
  const spreadsDns =
    environmentOf(spec).replicatesDns === true &&
    machines.length > 1 &&
    draft.ids(...kindsWithRole('join'), 'drain-node', 'uncordon-node').length > 0
  // An optional machine may go offline at any time.
  const required = machines.filter(({ machine }) => !machine.optional)
  const down = required.filter((view) => staysDown(view, draft)).map(({ machine }) => machine.name)
  const nodes = `every node${required.length < machines.length ? ' that is not optional' : ''}${down.length === 0 ? '' : ` except ${listNames(down)}`}`
  const dns = spreadsDns && apiResponds(facts) ? '; a CoreDNS pod moves if both share a node' : ''
  draft.add({
    id: `await-cluster/${spec.name}`,
    step: {
      kind: 'await-cluster',
      cluster: spec.name,
      nodes: required.map(({ machine }) => machine.name).filter((name) => !down.includes(name)),
      ...(spreadsDns && { spreadsDns }),
    },
    after: draft.leaves,
    impact: 'nothing',
    summary: `${nodes} is Ready and the cluster responds${dns}`,
  })
}

/** True if the machine was down before the run and no step brings it back, so that waiting for it could only fail. */
export function staysDown(view: MachineView, { steps }: PlanDraft): boolean {
  if (!isHostUnreachable(view) || view.node?.ready === true) return false
  return !steps.some(({ machine, step }) => machine === view.machine.name && hasRole(step.kind, 'boot', 'join', 'init'))
}
