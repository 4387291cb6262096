import { byCodeUnit } from '../base/order.ts'
import { getOwn } from '../base/records.ts'
import type { Blueprint } from '../model/blueprint.ts'
import { type Facts, type HostFacts, isOfCluster, type NodeFacts } from '../model/facts.ts'
import { ownerMark } from '../model/owner-mark.ts'
import type { SshTarget } from '../model/steps/host.ts'
import { infrastructures, providerOf } from '../providers/index.ts'
import type { BuiltSpec, Machine } from '../spec/cluster-spec.ts'
import type { LeavingMachine, MachineView, PlanContext } from '../planning/context.ts'
import { isInAnotherCluster, isInNoCluster } from '../model/membership.ts'
import {
  apiResponds,
  clusterOr,
  hostOutage,
  type ObservedHost,
  observeHost,
  wasCreated,
} from '../model/facts/observations.ts'
import { ifPresent } from '../base/observed.ts'

export function createPlanContext(spec: BuiltSpec, blueprint: Blueprint, facts: Facts): PlanContext {
  const machines = spec.machines.map((machine) => createView(spec, facts, machine))
  const leaving = leavingMachines(spec, facts)
  const known = new Set([...spec.machines, ...leaving].map(({ name }) => name))
  return {
    spec,
    blueprint,
    facts,
    machines,
    firstControlPlane: machines.find(({ machine }) => machine.role === 'control-plane'),
    leaving,
    deferredRemovals: [],
    unmanagedNodes: Object.keys(observedNodes(facts))
      .filter((name) => !known.has(name))
      .sort(),
  }
}

/** No machine is removed while the API is unreachable: it could not be drained, and a control plane could not leave etcd. */
export function deferRemovals(context: PlanContext): PlanContext {
  return { ...context, leaving: [], deferredRemovals: [...new Set(context.leaving.map(({ name }) => name))] }
}

/** Without the API no machine has a Node. Rules then go by `isApiUnreachable` and `wasMember`. */
function observedNodes(facts: Facts): Readonly<Record<string, NodeFacts>> {
  return clusterOr(facts, 'as-new')?.nodes ?? {}
}

function createView(spec: BuiltSpec, facts: Facts, machine: Machine): MachineView {
  const provider = providerOf(machine)
  const access = provider.access(spec, machine)
  const presence = provider.presence(facts, machine)
  const node = getOwn(observedNodes(facts), machine.name)
  const host: ObservedHost = presence === 'missing' ? { state: 'absent' } : observeHost(facts, machine.name)
  const wiped = isWiped(ifPresent(host), node)
  // The facts leave a machine out if neither its provider nor its host responded.
  const isOff =
    hostOutage(host) !== undefined || (host.state !== 'present' && presence === 'unobserved' && node?.ready !== true)
  const cannotBeCreated =
    presence === 'missing' && infrastructures.some((one) => one.isPlacedOffline(spec, facts, machine))
  const skipped = machine.optional && (isOff || cannotBeCreated)
  return {
    machine,
    mark: ownerMark(spec, machine.name),
    target: access.target,
    access,
    presence,
    host: wiped ? withoutRecipe(host) : host,
    ...optional('node', node),
    rebuilt: wiped || (node !== undefined && ((presence === 'missing' && !skipped) || node.leaving === true)),
    skipped,
    unverified:
      !apiResponds(facts) &&
      host.state === 'absent' &&
      infrastructures.some((one) => one.instanceState(facts, machine.name) === 'running'),
  }
}

/**
 * True if the host was reinstalled or reset. A kubelet that lost its credentials never recovers by itself. A host whose
 * join was interrupted has no credentials yet either, but it resumes the join.
 */
function isWiped(host: HostFacts | undefined, node: NodeFacts | undefined): boolean {
  return host !== undefined && isInNoCluster(host) && host.joining !== true && node?.ready === false
}

/** A reset may have removed packages too, so the recorded recipe digest cannot be trusted. */
function withoutRecipe(host: ObservedHost): ObservedHost {
  if (host.state !== 'present') return host
  const { recipeDigest: _, ...value } = host.value
  return { state: 'present', value }
}

function leavingMachines(spec: BuiltSpec, facts: Facts): readonly LeavingMachine[] {
  const desired = new Set(spec.machines.map(({ name }) => name))
  const nodes = observedNodes(facts)
  const instances = infrastructures.flatMap((one) => one.removedInstances(spec, facts))
  const managed = Object.keys(nodes).filter((name) => isManagedNode(name, facts))
  const names = new Set([...managed, ...instances.map(({ name }) => name), ...joinedHosts(facts)])
  return [...names]
    .filter((name) => !desired.has(name))
    .sort(byCodeUnit)
    .flatMap((name) => {
      const [instance, ...copies] = instances.filter((one) => one.name === name)
      return [
        {
          name,
          ...optional('node', getOwn(nodes, name)),
          ...optional('instance', instance),
          ...optional('target', formerTarget(name, getOwn(facts.machines, name)?.host)),
        },
        ...copies.map((copy) => ({ name, instance: copy })),
      ]
    })
}

/** True if the Node has the owner marker, or an earlier spec had the machine and its host is not in another cluster. */
function isManagedNode(name: string, facts: Facts): boolean {
  const former = getOwn(facts.machines, name)
  return getOwn(observedNodes(facts), name)?.ours === true || (former !== undefined && !isInAnotherCluster(former.host))
}

/** Includes hosts whose join was interrupted or whose Node was deleted, because they may still be etcd members. */
function joinedHosts(facts: Facts): readonly string[] {
  if (!wasCreated(facts)) return []
  return Object.entries(facts.machines)
    .filter(([name, { host }]) => host !== undefined && isOfCluster(host) && formerTarget(name, host) !== undefined)
    .map(([name]) => name)
    .filter((name) => infrastructures.every((one) => one.instanceState(facts, name) === undefined))
}

function formerTarget(machine: string, host: HostFacts | undefined): SshTarget | undefined {
  if (host?.reachable !== true || host.login === undefined || host.hostKey === undefined) return undefined
  return { machine, ...host.login, hostKey: { from: 'spec', key: host.hostKey } }
}

function optional<K extends string, V>(key: K, value: V | undefined): { readonly [P in K]?: V } {
  return value === undefined ? {} : ({ [key]: value } as { readonly [P in K]?: V })
}
