import { ifPresent } from '../../base/observed.ts'
import type { ProblemFields } from '../../base/problem.ts'
import { bareVersion } from '../../catalog/kubernetes-version.ts'
import { apiOutage, wasCreated } from '../../model/facts/observations.ts'
import { hasJoined } from '../../model/membership.ts'
import { API_UNREACHABLE } from '../../model/plan.ts'
import { isHostUnreachable, isRepairOnly, type PlanContext, wasMember } from '../../planning/context.ts'
import { lastControlPlanes } from './replacement.ts'

/** Rejects a replacement of the last control planes that could not finish. */
export function checkReplacement(context: PlanContext): readonly ProblemFields[] {
  const { spec } = context
  return lastControlPlanes(context).flatMap(({ name, node, target }): readonly ProblemFields[] => {
    const version = bareVersion(node?.controlPlaneVersion ?? node?.kubeletVersion ?? '')
    if (target === undefined)
      return [
        {
          code: 'plan.no-control-plane-stays',
          what: `"${name}" must hand the cluster over to the new control plane, but the runner cannot log in to it`,
          where: name,
          remedy: `Add "${name}" back to the spec, fix what \`slipway doctor\` reports, and run \`slipway apply\` or merge that. Then replace it.`,
          retry: 'later',
        },
      ]
    if (version === spec.kubernetes.version) return []
    return [
      {
        code: 'plan.replace-and-upgrade',
        what: `"${name}" runs Kubernetes ${version} and is being replaced, but its successor would join with ${spec.kubernetes.version}`,
        where: 'spec.kubernetes.version',
        remedy: `Keep version ${version}, and change it in a second pull request.`,
        retry: 'never',
      },
    ]
  })
}

/**
 * During a replacement the spec's first control plane is empty or half joined. Without the API, that must not be taken
 * for a lost cluster or an interrupted build, which would be created there.
 */
export function checkReplacementOutage(context: PlanContext): readonly ProblemFields[] {
  const { spec, facts, machines } = context
  const seen = Object.entries(apiOutage(facts)?.lastSeen?.kubernetes.nodes ?? {})
    .filter(([, { role }]) => role === 'control-plane')
    .map(([name]) => name)
  const former = seen.find((name) => !machines.some(({ machine }) => machine.name === name))
  const oneStays = machines.some(
    ({ machine, host }) => seen.includes(machine.name) && ifPresent(host)?.joining !== true,
  )
  if (former === undefined || oneStays || isRepairOnly(context)) return []
  return [
    {
      code: API_UNREACHABLE,
      what: `the Kubernetes API of ${spec.name} is unreachable, so control plane "${former}" cannot be replaced`,
      where: former,
      remedy: `Bring the API back. If "${former}" is lost for good, run \`slipway backup restore ${spec.name}\`, or give the new machine the name "${former}" to get an empty cluster.`,
      retry: 'later',
    },
  ]
}

/**
 * A runner without credentials fetches them from the control planes of the spec. If those are all successors, it finds no
 * cluster, and the plan would create one, reset the workers and destroy the old control plane.
 */
export function checkForgottenCluster(context: PlanContext): readonly ProblemFields[] {
  const { spec, facts, machines, leaving, firstControlPlane: first } = context
  if (wasCreated(facts) || first === undefined || first.unverified || isHostUnreachable(first)) return []
  if (machines.some(({ machine, host }) => machine.role === 'control-plane' && hasJoined(ifPresent(host)))) return []
  // The instances of an interrupted first build include some that stay.
  const isBuilding = machines.some(({ presence }) => presence === 'observed')
  const name =
    machines.find(({ host }) => hasJoined(ifPresent(host)))?.machine.name ??
    leaving.find(({ instance }) => instance !== undefined && !isBuilding)?.name
  if (name === undefined) return []
  return [
    {
      code: 'plan.cluster-not-seen',
      what: `"${name}" may belong to an existing cluster ${spec.name}, but the runner has no credentials for it, and no control plane of the spec has joined it`,
      where: name,
      remedy: `Add its control plane back to the spec, or run \`slipway backup restore ${spec.name}\`. For an empty cluster, first delete the VM of "${name}", or run \`kubeadm reset\` or the K3s uninstall script on it.`,
      retry: 'later',
    },
  ]
}

/**
 * The cluster still runs if only the control plane with the endpoint's address is lost, but no client can reach it. Every
 * API server's certificate has that address, so lending it to another control plane brings all clients back at once.
 */
export function checkLostEndpoint(context: PlanContext): readonly ProblemFields[] {
  const { facts, machines } = context
  const { nodes = {}, made } = apiOutage(facts)?.lastSeen?.kubernetes ?? {}
  const [name, node] = Object.entries(nodes).find(([, { address }]) => made?.endpoint?.startsWith(`${address}:`)) ?? []
  const others = machines.filter((view) => view.machine.role === 'control-plane' && wasMember(context, view))
  const [other] = others
  if (name === undefined || node === undefined || other === undefined) return []
  const isGone = !machines.some(({ machine }) => machine.name === name)
  // A stopped control plane is started first.
  if (!isGone || others.some(({ host }) => host.state !== 'present')) return []
  return [
    {
      code: API_UNREACHABLE,
      what: `the Kubernetes API is unreachable at ${made?.endpoint}, the address of "${name}", which is no longer in the spec`,
      where: name,
      remedy: `If "${name}" is off for good, lend its address to "${other.machine.name}" until the endpoint has moved: run \`ip address add ${node.address}/32 dev INTERFACE\` there, then plan again.`,
      retry: 'later',
    },
  ]
}
