import { byCodeUnit } from '../base/order.ts'
import { ifPresent } from '../base/observed.ts'
import { observeCluster, observeHost, type PlanFacts } from '../model/facts/observations.ts'
import { isInThisCluster } from '../model/membership.ts'
import { ownerMark } from '../model/owner-mark.ts'
import { kindsWithRole } from '../model/step.ts'
import { type ClusterEndpoint, formatEndpoint } from '../model/steps/endpoint.ts'
import type { SshTarget } from '../model/steps/host.ts'
import type { BuiltSpec, Role } from '../spec/cluster-spec.ts'
import { hasFullyJoined, isMember, type MachineView, type PlanContext } from './context.ts'
import type { PlanDraft } from './draft.ts'

/** A change of the API endpoint on a running cluster. It may be partly done, also in the other direction. */
export interface EndpointMove {
  /** The other endpoints that clients may use, as `host:port`. */
  readonly from: readonly string[]
  readonly to: ClusterEndpoint
  /** The nodes that must use the new endpoint, control planes first. Those that leave later in the plan are included. */
  readonly nodes: readonly MovingNode[]
  /** The addresses that kube-vip announces now. */
  readonly virtualIps: readonly string[]
  /** A control plane whose own address becomes the endpoint. It joins through the old one, before anything moves. */
  readonly successor: MachineView | undefined
}

export interface MovingNode {
  readonly name: string
  readonly role: Role
  readonly target: SshTarget
  readonly mark: string
}

/** The endpoints besides the spec's that clients may use, as `host:port`. Empty if the API cannot be read. */
export function formerEndpoints(spec: BuiltSpec, facts: PlanFacts): readonly string[] {
  const cluster = ifPresent(observeCluster(facts))
  const inUse = new Set([cluster?.made?.endpoint ?? [], cluster?.endpointsInUse ?? []].flat())
  return [...inUse].filter((endpoint) => endpoint !== formatEndpoint(spec.endpoint))
}

/**
 * Returns `undefined` if all clients use the spec's endpoint, or if the API cannot be read.
 * @param draft - The steps that precede the move. They may remove nodes or join them.
 */
export function endpointMove(context: PlanContext, draft?: PlanDraft): EndpointMove | undefined {
  const { spec, facts, machines, leaving, firstControlPlane: first } = context
  const from = formerEndpoints(spec, facts)
  if (from.length === 0) return undefined
  const to = { host: spec.endpoint.host, port: spec.endpoint.port }
  const isJoined = first !== undefined && hasFullyJoined(first)
  const successor = spec.endpoint.keptBy === 'control-plane' && !isJoined ? first : undefined
  const isPlanned = (name: string, role: 'join' | 'remove'): boolean =>
    kindsWithRole(role).some((kind) => draft?.has(`${kind}/${name}`) === true)
  const nodes = [
    ...leaving.flatMap(({ name, node, target }) =>
      node?.ready === true && node.leaving !== true && target !== undefined && !isPlanned(name, 'remove')
        ? [{ name, role: node.role, target, mark: ownerMark(spec, name) }]
        : [],
    ),
    ...machines
      .filter((view) => view === successor || isClient(view) || isPlanned(view.machine.name, 'join'))
      .map(({ machine: { name, role }, target, mark }) => ({ name, role, target, mark })),
  ].toSorted((a, b) => byCodeUnit(a.role, b.role))
  const announced = nodes.flatMap(({ name }) => ifPresent(observeHost(facts, name))?.virtualIps ?? [])
  return { from, to, nodes, virtualIps: [...new Set(announced)].sort(byCodeUnit), successor }
}

/** True if the machine keeps its kubelet's credentials, and with them the endpoint that it joined through. */
function isClient(view: MachineView): boolean {
  const host = ifPresent(view.host)
  if (host?.joining === true) return isMember(view) && view.node?.ready === true
  // A worker whose Node was deleted registers again with the kubeconfig that it has.
  return isMember(view) || (!view.rebuilt && view.machine.role === 'worker' && isInThisCluster(host))
}
