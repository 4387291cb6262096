import { ifPresent } from '../../base/observed.ts'
import type { ProblemFields } from '../../base/problem.ts'
import { observeCluster, observeHost } from '../../model/facts/observations.ts'
import { type ClusterEndpoint, formatEndpoint, parseEndpoint } from '../../model/steps/endpoint.ts'
import { isMember, type MachineView, type PlanContext } from '../../planning/context.ts'
import type { PlanDraft } from '../../planning/draft.ts'
import { endpointMove } from '../../planning/endpoint-move.ts'
import type { K3s } from '../../spec/cluster-spec.ts'
import type { EndpointRules } from '../distribution.ts'
import { joinStep } from './join-step.ts'

/**
 * `tls-san` and kube-vip are part of the servers' host recipe, which is applied before the move. All servers share one
 * serving certificate, in the Secret `k3s-serving`, and K3s only ever adds names to it, so the old endpoint stays valid.
 * @see https://github.com/rancher/dynamiclistener/blob/master/factory/gen.go (Merge)
 */
export const k3sEndpoint: EndpointRules<K3s> = {
  // A leaving server gets no recipe. If no other runs, a new one joins first and brings the name and kube-vip along.
  planServing(context, draft, { nodes }) {
    const { spec, machines, firstControlPlane: view } = context
    const endpoint = runnerEndpoint(context)
    const isServed = machines.some(
      ({ machine }) => machine.role === 'control-plane' && nodes.some(({ name }) => name === machine.name),
    )
    if (isServed || view === undefined || endpoint === undefined) return
    const { machine, target, mark } = view
    const fields = { target, mark, cluster: spec.name, kubernetesVersion: spec.kubernetes.version, endpoint }
    draft.add({
      id: `join-k3s/${machine.name}`,
      step: joinStep(context, view, { ...fields, role: machine.role }),
      machine: machine.name,
      impact: 'nothing',
      summary: 'joins as control plane',
      uses: [`etcd:${spec.name}`],
    })
  },
  // Leaving agents stay as they are: a running agent connects to each server directly.
  planClients(context, draft, { nodes }) {
    for (const view of context.machines) {
      const { name, role } = view.machine
      const createdCluster = role === 'control-plane' && ifPresent(view.host)?.k3sServer === undefined
      const isClient = nodes.some((node) => node.name === name) && !createdCluster
      if (isClient || draft.has(`join-k3s/${name}`)) planSwitch(context, draft, view, role === 'worker')
    }
  },
}

/** Corrects nodes that a move did not reach, as after a restore at a new address. An agent that works does not restart. */
export function planOutdatedEndpoints(context: PlanContext, draft: PlanDraft): void {
  if (endpointMove(context) !== undefined) return
  for (const view of context.machines) {
    const server = ifPresent(view.host)?.k3sServer
    if (!isMember(view) || server === undefined || server === formatEndpoint(context.spec.endpoint)) continue
    const mayBeLost = view.node?.ready !== true || server === 'unknown'
    planSwitch(context, draft, view, view.machine.role === 'worker' && mayBeLost)
  }
}

/** A server that has etcd data starts without its `server`, so it never needs a restart. */
function planSwitch({ spec }: PlanContext, draft: PlanDraft, view: MachineView, restart: boolean): void {
  const { machine, target, mark } = view
  const endpoint = { host: spec.endpoint.host, port: spec.endpoint.port }
  draft.add({
    id: `switch-k3s-endpoint/${machine.name}`,
    step: { kind: 'switch-k3s-endpoint', target, mark, endpoint, restart },
    after: draft.ids('switch-k3s-endpoint').slice(-1),
    machine: machine.name,
    impact: restart ? 'restart' : 'live',
    summary: restart
      ? `K3s restarts to use ${formatEndpoint(endpoint)}; pods keep running`
      : `K3s uses ${formatEndpoint(endpoint)} from its next start`,
  })
}

/** All servers share one DaemonSet, so the first to be prepared would take the old address away from the runner. */
export function checkVirtualIpChange(context: PlanContext): readonly ProblemFields[] {
  const { host, keptBy } = context.spec.endpoint
  const current = runnerEndpoint(context)?.host ?? host
  if (keptBy !== 'kube-vip' || current === host || !virtualIps(context).includes(current)) return []
  return [
    {
      code: 'plan.virtual-ip-changed',
      what: `with K3s, kube-vip cannot move from ${current} to ${host} in one step`,
      where: 'spec.endpoint.address',
      remedy: `First set \`endpoint\` to a DNS name of one of the servers, with \`managedBy: external\`. After that run, set it to ${host}.`,
      retry: 'never',
    },
  ]
}

/** The common check goes by the Node's address, which on a tailnet is not the machine's address in the spec. */
export function checkEndpointStays({ spec: { endpoint }, leaving }: PlanContext): readonly ProblemFields[] {
  return leaving
    .filter(({ node, target }) => target?.address === endpoint.host && node?.address !== endpoint.host)
    .filter(({ node }) => node?.role === 'control-plane')
    .map(({ name }) => ({
      code: 'plan.endpoint-leaves',
      what: `server "${name}" is not in the spec, but \`endpoint\` still names its address`,
      where: name,
      remedy: `Set \`endpoint\` to a load balancer or a remaining server in the same pull request, or add "${name}" back to the spec.`,
      retry: 'later',
    }))
}

/** K3s does not delete the objects of a manifest that was removed. */
export function kubeVipNotes(context: PlanContext): readonly string[] {
  const [address] = context.spec.endpoint.keptBy === 'kube-vip' ? [] : virtualIps(context)
  if (address === undefined) return []
  return [
    `kube-vip keeps announcing ${address}. After the run, stop it with \`kubectl --namespace kube-system delete daemonset kube-vip\``,
  ]
}

function runnerEndpoint({ facts }: PlanContext): ClusterEndpoint | undefined {
  const endpoint = ifPresent(observeCluster(facts))?.made?.endpoint
  return endpoint === undefined ? undefined : parseEndpoint(endpoint)
}

function virtualIps({ spec, facts, leaving }: PlanContext): readonly string[] {
  return [...spec.machines, ...leaving].flatMap(({ name }) => ifPresent(observeHost(facts, name))?.virtualIps ?? [])
}
