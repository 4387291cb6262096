// Finds the machines that a cluster has now. During a replacement, those are not the machines of its spec.
import { listNames } from '../../../src/core/base/name-list.ts'
import { Problem, type ProblemFields } from '../../../src/core/base/problem.ts'
import { allowedId } from '../../../src/core/model/runner-policy.ts'
import type { Machine } from '../../../src/core/spec/cluster-spec.ts'
import { monotonicNow } from '../../../src/ports/clock.ts'
import type { Placement, StrayVm } from '../../lan/provider.ts'
import { fileKeystore } from '../../state/keystore.ts'
import { isOff, isOwnAddress, isOwnMachine, type PowerState, readPower, vmState } from './power.ts'
import { attempt, type MaintenanceRequest, openCluster, type Session, shareOfTime } from './session.ts'

/** Longer than an SSH dial, and than the Proxmox client's retries. */
const SURVEY_MS = 15_000

export type Surveyed = {
  readonly name: string
  /** A stray counts as a control plane, because it may be an etcd member. */
  readonly role: Machine['role']
  readonly state: PowerState
  /** The Proxmox node that it was seen on. */
  readonly node: string | undefined
  /** This process runs on it. */
  readonly isOwn: boolean
} & (
  | { readonly machine: Machine; readonly strayId?: undefined }
  | { readonly machine?: undefined; readonly strayId: number }
)

export interface Survey {
  readonly machines: readonly Surveyed[]
  /** Why the cluster may have VMs that were not found. Without `node`, they could be anywhere. */
  readonly gaps: readonly { readonly what: string; readonly node?: string }[]
}

export async function survey(session: Session): Promise<Survey> {
  const { lan, config } = session
  const withinMs = Math.min(SURVEY_MS, shareOfTime(session, 0.25))
  const read = async (machine: Machine): Promise<{ machine: Machine; state: PowerState; isOwn: boolean }> => {
    const [state, isOwn] = await Promise.all([
      readPower(session, machine, withinMs),
      isOwnMachine(session, machine, withinMs),
    ])
    return { machine, state, isOwn }
  }
  const [readings, located] = await Promise.all([Promise.all(lan.spec.machines.map(read)), locate(session, withinMs)])
  const placements = located.filter((one): one is Placement => !(one instanceof Problem))
  const nodes = new Map(placements.flatMap((placement) => [...placement.nodes]))
  const listed = readings.map(({ machine, state, isOwn }): Surveyed => {
    const { name, role } = machine
    return { name, role, machine, state, isOwn, node: state.kind === 'vm' ? state.power.node : nodes.get(name) }
  })
  const strays = placements
    .flatMap((placement) => placement.strays)
    .map((stray) => surveyedStray(session, stray))
    // A clone or a template keeps the marker, and must not make its original count as off.
    .filter(({ name, state }) => !isOff(state) || !listed.some((one) => one.name === name))
  const gaps = [
    ...located.flatMap((one) => (one instanceof Problem ? [{ what: `cannot list the VMs: ${one.what}` }] : [])),
    ...placements
      .flatMap(({ unread }) => [...unread])
      .filter(([vmid]) => allowedId(vmid, config.allow.vmids))
      .map(([vmid, node]) => ({ what: `cannot read the marker of VM ${vmid} on ${node}`, node })),
  ]
  return { machines: [...listed, ...strays], gaps }
}

/** The result of each Proxmox connection that the spec names and this runner has. */
export function locate(session: Session, withinMs: number): Promise<readonly (Placement | Problem)[]> {
  const { lan, config } = session
  const connections = new Set(Object.values(lan.spec.providers).map(({ connection }) => connection))
  return Promise.all(
    [...connections]
      .filter((name) => Object.hasOwn(config.connections, name))
      .map((name) => attempt(session, withinMs, () => lan.providers.vm.locate(name, lan))),
  )
}

/**
 * The names of a cluster's VMs that Proxmox lists on one of its nodes, or that the spec puts there and Proxmox does not list.
 * @throws Problem if Proxmox does not respond.
 */
export async function vmsOnProxmoxNode(request: MaintenanceRequest, node: string): Promise<readonly string[]> {
  const keys = fileKeystore(request.config.state)
  await using lan = await openCluster(request, keys)
  const located = await locate({ ...request, keys, lan, deadline: monotonicNow(request.clock) + SURVEY_MS }, SURVEY_MS)
  const nodes = new Map(lan.spec.machines.flatMap((one) => (one.kind === 'vm' ? [[one.name, one.node] as const] : [])))
  const strays: StrayVm[] = []
  for (const placement of located) {
    if (placement instanceof Problem) throw placement
    for (const [name, live] of placement.nodes) nodes.set(name, live)
    strays.push(...placement.strays.filter(({ power }) => power.node === node && power.isRunning))
  }
  return [...[...nodes.keys()].filter((name) => nodes.get(name) === node), ...strays.map(({ name }) => name)]
}

function surveyedStray(session: Session, { name, vmid, address, power }: StrayVm): Surveyed {
  const state = vmState(session, vmid, power)
  return { name, role: 'control-plane', strayId: vmid, state, node: power.node, isOwn: isOwnAddress(address) }
}

/** Why the VMs on a Proxmox node, or those of the whole cluster, are not known for certain. */
export function placementDoubt({ machines, gaps }: Survey, node: string | undefined): ProblemFields | undefined {
  const reasons = gaps.filter((gap) => node === undefined || (gap.node ?? node) === node).map(({ what }) => what)
  const unplaced = machines.filter((one) => one.state.kind === 'unknown' && one.node === undefined)
  if (node !== undefined && unplaced.length > 0) reasons.unshift(`cannot locate ${listNames(namesOf(unplaced))}`)
  if (reasons.length === 0) return undefined
  const code = 'maintenance.placement-unknown'
  if (node === undefined) {
    const what = `a VM that the spec does not list may still be running: ${reasons.join('; ')}`
    return { code, what, remedy: 'Run this again when Proxmox responds.', retry: 'later' }
  }
  return {
    code,
    what: `it is unknown which VMs are on Proxmox node ${node}: ${reasons.join('; ')}`,
    remedy:
      'Run this again when Proxmox responds, stop the whole cluster by leaving out --proxmox-node, or go by the spec with --force.',
    retry: 'later',
  }
}

/**
 * A VM may have been migrated, so the spec says where it is only if Proxmox does not.
 * @throws Problem `maintenance.no-vms`
 */
export function onProxmoxNode(all: readonly Surveyed[], node: string): readonly Surveyed[] {
  const nodeOf = (one: Surveyed): string | undefined =>
    one.node ?? (one.machine?.kind === 'vm' ? one.machine.node : undefined)
  const selected = all.filter((one) => nodeOf(one) === node)
  if (selected.length > 0) return selected
  const nodes = [...new Set(all.flatMap((one) => nodeOf(one) ?? []))]
  throw new Problem({
    code: 'maintenance.no-vms',
    what: `the cluster has no VM on Proxmox node "${node}"`,
    remedy: nodes.length === 0 ? 'Leave out --proxmox-node.' : `Its VMs are on ${listNames(nodes)}.`,
    retry: 'never',
  })
}

export function namesOf(list: readonly Surveyed[]): readonly string[] {
  return list.map(({ name }) => name)
}
