// Moves the API endpoint like a key rotation: serve the new address, move the clients, verify. The old address works
// throughout, and every later step waits for the verification.
import { listNames } from '../../base/name-list.ts'
import { distributionOf } from '../../distributions/index.ts'
import { formatEndpoint } from '../../model/steps/endpoint.ts'
import { planAwaitHost } from '../../planning/await-host.ts'
import type { PlanContext } from '../../planning/context.ts'
import type { PlanDraft } from '../../planning/draft.ts'
import { endpointMove } from '../../planning/endpoint-move.ts'
import { planJoin } from '../nodes.ts'

/** Comes before any other step, so that an address that is taken stops the run while nothing has changed. */
export function planEndpointStart(context: PlanContext, draft: PlanDraft): void {
  const move = endpointMove(context)
  if (move === undefined) return
  const { name: cluster, endpoint } = context.spec
  const { from, to } = move
  draft.add({
    id: `begin-endpoint-move/${cluster}`,
    step: {
      kind: 'begin-endpoint-move',
      cluster,
      endpoint: to,
      from,
      ...(endpoint.keptBy === 'kube-vip' && { virtualIp: to.host }),
    },
    impact: 'nothing',
    summary: `the API endpoint moves from ${listNames(from)} to ${formatEndpoint(to)}`,
  })
  draft.barrier()
}

/** Serves the new endpoint and moves the distribution's clients. The CNI follows as a component. */
export function planEndpointMove(context: PlanContext, draft: PlanDraft): void {
  const move = endpointMove(context, draft)
  if (move === undefined) return
  const rules = distributionOf(context.spec).endpoint
  const { spec, machines, leaving } = context
  const { to, nodes, successor } = move
  for (const view of machines)
    if (view.host.state !== 'present' && nodes.some(({ name }) => name === view.machine.name))
      planAwaitHost(draft, view)
  draft.barrier()
  if (successor !== undefined) planJoin(context, draft, successor)
  draft.barrier()
  rules.planServing(context, draft, move)
  const leavingControlPlanes = leaving.flatMap(({ node }) => (node?.role === 'control-plane' ? [node.address] : []))
  draft.add({
    id: `await-endpoint/${spec.name}`,
    step: {
      kind: 'await-endpoint',
      cluster: spec.name,
      endpoint: to,
      hosts: nodes.map(({ target }) => target),
      retiring: [...leavingControlPlanes, ...move.virtualIps].filter((address) => address !== to.host),
    },
    after: draft.leaves,
    impact: 'nothing',
    summary: `the runner and every node reach the API at ${formatEndpoint(to)}`,
  })
  draft.barrier()
  rules.planClients(context, draft, move)
  draft.barrier()
}

export function planEndpointFinish(context: PlanContext, draft: PlanDraft): void {
  const move = endpointMove(context, draft)
  if (move === undefined) return
  const cluster = context.spec.name
  draft.add({
    id: `finish-endpoint-move/${cluster}`,
    step: { kind: 'finish-endpoint-move', cluster, endpoint: move.to, nodes: move.nodes.map(({ name }) => name) },
    after: draft.leaves,
    impact: 'live',
    summary: `every node reports, and the runner switches to ${formatEndpoint(move.to)}`,
  })
  draft.barrier()
}

export function endpointNotes(context: PlanContext, draft: PlanDraft): readonly string[] {
  const { spec, unmanagedNodes } = context
  if (!draft.has(`finish-endpoint-move/${spec.name}`)) return []
  const to = formatEndpoint(spec.endpoint)
  return [
    `The API endpoint moves to ${to}. Everyone must fetch their kubeconfig again after the run: \`slipway kubeconfig ${spec.name}\``,
    ...unmanagedNodes.map(
      (name) => `Node \`${name}\` keeps the old endpoint. Set its kubelet's server to ${to} by hand`,
    ),
  ]
}
