import { type Facts, type HostFacts, isOfCluster, type MachineFacts } from '../../src/core/model/facts.ts'
import type { ClusterSpec, ExistingHost } from '../../src/core/spec/cluster-spec.ts'

type Wanted = Pick<ClusterSpec, 'machines'>

/** Machines that the spec has no more, as they were logged in to before. */
export function formerHosts(spec: Wanted, before: Facts | undefined): readonly ExistingHost[] {
  return formerMachines(spec, before).flatMap(([name, { host }]) => {
    if (host?.login === undefined || host.hostKey === undefined) return []
    const { login, hostKey } = host
    return [{ kind: 'host', name, role: 'worker', ...login, hostKey, labels: {}, taints: [], optional: false }]
  })
}

/**
 * Facts of now, and beside them machines that the spec has no more and that may still be in the cluster: that one is ours, and
 * how to reach it, is needed until it has left. Its VM, if it has one, is seen at the hypervisor.
 * @param before - What was seen last; absent when nobody has looked yet.
 * @param hosts - What {@link formerHosts} say now.
 */
export function withFormerHosts(
  spec: Wanted,
  before: Facts | undefined,
  now: Facts,
  hosts: ReadonlyMap<string, HostFacts>,
): Facts {
  const former = formerMachines(spec, before).flatMap(([name, machine]) => {
    const { vm: _, ...seen } = machine
    const host = hosts.get(name)
    if (now.apiSilent === true || hasNode(now, name)) return [[name, host?.reachable === true ? { host } : seen]]
    // Without a node it may be a member of etcd all the same: its join was cut off, or somebody deleted the node.
    if (host?.reachable === true) return isOfCluster(host) ? [[name, { host }]] : []
    // One that was off when its node was taken out has left.
    if (host === undefined || seen.host === undefined || hasNode(before, name)) return []
    return [[name, { host: { ...seen.host, reachable: false } }]]
  })
  return former.length === 0 ? now : { ...now, machines: { ...now.machines, ...Object.fromEntries(former) } }
}

function formerMachines(spec: Wanted, before: Facts | undefined): readonly (readonly [string, MachineFacts])[] {
  return Object.entries(before?.machines ?? {}).filter(([name]) => !spec.machines.some((one) => one.name === name))
}

function hasNode(facts: Facts | undefined, name: string): boolean {
  return Object.hasOwn(facts?.kubernetes?.nodes ?? {}, name)
}
