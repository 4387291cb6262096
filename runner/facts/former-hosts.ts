import { getOwn } from '../../src/core/base/records.ts'
import { clusterOr } from '../../src/core/model/facts/observations.ts'
import { type Facts, type HostFacts, isOfCluster, type MachineFacts } from '../../src/core/model/facts.ts'
import type { ClusterSpec, ExistingHost } from '../../src/core/spec/cluster-spec.ts'

type Desired = Pick<ClusterSpec, 'machines'>

/** Machines that were removed from the spec, with the login recorded in the previous facts. */
export function formerHosts(spec: Desired, before: Facts | undefined): readonly ExistingHost[] {
  return formerMachines(spec, before).flatMap(([name, { host }]) => {
    if (host?.login === undefined || host.hostKey === undefined) return []
    const { login, hostKey } = host
    return [{ kind: 'host', name, role: 'worker', ...login, hostKey, labels: {}, taints: [], optional: false }]
  })
}

/** The {@link formerHosts} that were control planes when the API last responded. */
export function formerControlPlanes(spec: Desired, before: Facts | undefined): readonly ExistingHost[] {
  const nodes = (before && clusterOr(before, 'last-seen'))?.nodes ?? {}
  return formerHosts(spec, before)
    .filter(({ name }) => getOwn(nodes, name)?.role === 'control-plane')
    .map((host) => ({ ...host, role: 'control-plane' }))
}

/**
 * Adds machines that were removed from the spec but may still be cluster members. Their ownership and login are needed
 * until they have left. Their VMs, if any, are reported by the provider.
 * @param before - The previous facts, if there are any.
 * @param hosts - Current host facts, including those of {@link formerHosts}.
 */
export function withFormerHosts(
  spec: Desired,
  before: Facts | undefined,
  now: Facts,
  hosts: ReadonlyMap<string, HostFacts>,
): Facts {
  const former = formerMachines(spec, before).flatMap(([name, machine]) => {
    const { vm: _, ...previous } = machine
    const host = hosts.get(name)
    // A plan must not promise to reset a VM that is down with its Proxmox node. Its provider keeps it on record.
    if (host?.reachable === false && now.unreachableVms?.some((vm) => vm.name === name) === true)
      return now.apiSilent === true || hasNode(now, name) ? [[name, { host: { ...previous.host, ...host } }]] : []
    if (now.apiSilent === true || hasNode(now, name)) return [[name, host?.reachable === true ? { host } : previous]]
    // It may be an etcd member without a Node, if its join was interrupted or a user deleted the Node.
    if (host?.reachable === true) return isOfCluster(host) ? [[name, { host }]] : []
    // A machine that was offline when its Node was deleted counts as removed.
    if (host === undefined || previous.host === undefined || hasNode(before, name)) return []
    return [[name, { host: { ...previous.host, reachable: false } }]]
  })
  return former.length === 0 ? now : { ...now, machines: { ...now.machines, ...Object.fromEntries(former) } }
}

function formerMachines(spec: Desired, before: Facts | undefined): readonly (readonly [string, MachineFacts])[] {
  return Object.entries(before?.machines ?? {}).filter(([name]) => !spec.machines.some((one) => one.name === name))
}

function hasNode(facts: Facts | undefined, name: string): boolean {
  return Object.hasOwn(facts?.kubernetes?.nodes ?? {}, name)
}
