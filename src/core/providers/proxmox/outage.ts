import { formatAddress, parseAddress, rangeOf, subnetOf } from '../../base/ipv4.ts'
import { listNames } from '../../base/name-list.ts'
import type { ProblemFields } from '../../base/problem.ts'
import { getOwn } from '../../base/records.ts'
import type { VmIdentity } from '../../model/facts.ts'
import { apiOutage, type PlanFacts } from '../../model/facts/observations.ts'
import { isMember, type PlanContext } from '../../planning/context.ts'
import type { BuiltSpec, Machine } from '../../spec/cluster-spec.ts'
import { vmViews, type VmView } from './vm-view.ts'

/** True if Proxmox responds, but cannot reach this node. */
function isOffline({ offers = {} }: PlanFacts, connection: string, node: string): boolean {
  return getOwn(getOwn(offers, connection)?.offline ?? {}, node) !== undefined
}

export function isPlacedOffline({ providers }: BuiltSpec, facts: PlanFacts, machine: Machine): boolean {
  if (machine.kind !== 'vm') return false
  const provider = getOwn(providers, machine.provider)
  return provider !== undefined && isOffline(facts, provider.connection, machine.node)
}

/** The machine's VM, if it is on an offline node. */
export function offlineVm(facts: PlanFacts, machine: string): VmIdentity | undefined {
  return facts.unreachableVms?.find(
    ({ name, connection, node }) => name === machine && isOffline(facts, connection, node),
  )
}

/** `pve3 is offline` */
function describeOutage(facts: PlanFacts, { connection, node }: VmIdentity): string {
  return isOffline(facts, connection, node) ? `${node} is offline` : describeConnection(connection)
}

function describeConnection(connection: string): string {
  return `Proxmox "${connection}" is unreachable`
}

/** One phrase for each node or connection that hides VMs of the cluster, or lists that a plan is checked against. */
export function outages(facts: PlanFacts): readonly string[] {
  const { unreachableVms = [], providerErrors = {} } = facts
  const phrases = [
    ...unreachableVms.map((vm) => describeOutage(facts, vm)),
    ...Object.keys(providerErrors).map(describeConnection),
    ...unreadLists(facts),
  ]
  return [...new Set(phrases)]
}

function unreadLists({ offers = {} }: PlanFacts): readonly string[] {
  return Object.entries(offers).flatMap(([connection, { unread }]) =>
    unread === undefined ? [] : `Proxmox "${connection}" did not list the ${listNames(unread)}`,
  )
}

/** Accompanies other problems, because a rejected spec has no plan whose headline could name these lists. */
export function uncheckedLists(facts: PlanFacts): readonly ProblemFields[] {
  return unreadLists(facts).map((what) => ({
    code: 'plan.provider-unreadable',
    what: `${what}, so the spec may have more problems`,
    remedy: 'Fix the other problems first. `slipway doctor` shows what Proxmox cannot list.',
    retry: 'later',
  }))
}

const OUTAGES: Readonly<Record<string, string>> = {
  'plan.proxmox-no-quorum': 'Proxmox has no quorum',
  'plan.provider-unreadable': 'Proxmox cannot be read',
  'plan.node-offline': 'a Proxmox node is offline',
  'plan.vm-unreachable': 'a VM is unreachable',
}

export function outageBehind({ code }: ProblemFields): string | undefined {
  return getOwn(OUTAGES, code)
}

function isVmOf({ providers }: BuiltSpec, machine: Machine, { name, vmid, connection }: VmIdentity): boolean {
  if (machine.kind !== 'vm' || machine.name !== name || machine.vmid !== vmid) return false
  return getOwn(providers, machine.provider)?.connection === connection
}

/** The unreachable VMs that the spec no longer has. */
function leftBehind({ spec, facts }: PlanContext): readonly VmIdentity[] {
  return (facts.unreachableVms ?? []).filter((vm) => !spec.machines.some((machine) => isVmOf(spec, machine, vm)))
}

function goneForGood(facts: PlanFacts, { connection, node }: Pick<VmIdentity, 'connection' | 'node'>): string {
  if (!isOffline(facts, connection, node))
    return `If "${connection}" is gone for good, remove its providers from the spec`
  return `If ${node} is gone for good, run \`pvecm delnode ${node}\` on another node, and move /etc/pve/nodes/${node} out of /etc/pve`
}

/** Rejects what needs an offline node, and what would collide with its VMs when it starts them again. */
export function checkOutages(context: PlanContext): readonly ProblemFields[] {
  const reserved = checkReservations(context)
  const others = vmViews(context).filter(({ machine }) => !reserved.some(({ where }) => where === machine.name))
  return [...reserved, ...others.flatMap((view) => checkNode(context, view))]
}

function checkReservations(context: PlanContext): readonly ProblemFields[] {
  const { spec, facts, machines } = context
  const taken = new Set([
    spec.endpoint.host,
    ...spec.machines.map(({ address }) => address),
    ...vmViews(context).map(({ machine, provider }) => machine.gateway ?? provider.gateway),
    ...(facts.unreachableVms ?? []).flatMap(({ address }) => address ?? []),
  ])
  const left = leftBehind(context)
  return machines.flatMap((view) =>
    left.flatMap((vm): readonly ProblemFields[] => {
      const { machine } = view
      const reject = (held: string, change: string): ProblemFields => ({
        code: 'plan.vm-unreachable',
        what: `${describeOutage(facts, vm)}, and VM ${vm.vmid} (${vm.name}) on it still has ${held}, which the spec gives to ${machine.name === vm.name ? 'another machine' : `"${machine.name}"`}`,
        where: machine.name,
        remedy: `Give "${machine.name}" ${change}, because that VM starts again with ${vm.node}. ${goneForGood(facts, vm)}.`,
        retry: 'later',
      })
      // A clone of the machine's own VM has its name too.
      const hasOwnVm =
        view.presence === 'observed' || facts.unreachableVms?.some((one) => isVmOf(spec, machine, one)) === true
      if (machine.name === vm.name) return hasOwnVm ? [] : [reject('its name', 'another name')]
      if (machine.address !== vm.address || isMember(view)) return []
      const free = takeAddress(machine, taken)
      return [reject(`the address ${vm.address}`, `another address${free === undefined ? '' : `, such as ${free}`}`)]
    }),
  )
}

/** The next address of the VM's subnet that is not in `taken`, to which it is added. */
function takeAddress(machine: Machine, taken: Set<string>): string | undefined {
  const start = parseAddress(machine.address)
  if (machine.kind !== 'vm' || start === undefined) return undefined
  for (let next = start + 1; next < rangeOf(subnetOf(start, machine.prefixLength)).last; next++) {
    const address = formatAddress(next)
    if (taken.has(address)) continue
    taken.add(address)
    return address
  }
  return undefined
}

function checkNode({ spec, facts }: PlanContext, view: VmView): readonly ProblemFields[] {
  const { machine, provider, presence, skipped } = view
  const { name, vmid } = machine
  const reject = (code: string, what: string, remedy: string): readonly ProblemFields[] => [
    { code, what, where: name, remedy, retry: 'later' },
  ]
  const own = offlineVm(facts, name)
  if (own !== undefined && isVmOf(spec, machine, own)) {
    // While the API is unreachable it may be a member, and starting the other VMs must stay possible.
    if (skipped || isMember(view) || apiOutage(facts) !== undefined) return []
    const remedy = `Start ${own.node}, or remove "${name}" from the spec.`
    return reject('plan.node-offline', `${own.node} is offline, so "${name}" (VM ${vmid}) cannot join`, remedy)
  }
  if (presence !== 'missing' || skipped) return []
  const offline = getOwn(facts.offers ?? {}, provider.connection)?.offline ?? {}
  const holder = Object.keys(offline).find((node) => offline[node]?.includes(vmid))
  if (holder !== undefined)
    return reject(
      'plan.vm-unreachable',
      `${holder} is offline, and a VM on it has the ID ${vmid}, which the spec gives to "${name}"`,
      `Start ${holder}, or give "${name}" a free VM ID. ${goneForGood(facts, { connection: provider.connection, node: holder })}.`,
    )
  if (!isOffline(facts, provider.connection, machine.node)) return []
  const remedy = `Start ${machine.node}, or set \`node\` to another Proxmox node.`
  return reject('plan.node-offline', `${machine.node} is offline, so "${name}" cannot be created on it`, remedy)
}

/** A cluster is not destroyed while one of its VMs could come back. */
export function checkUnreachable(facts: PlanFacts): readonly ProblemFields[] {
  return (facts.unreachableVms ?? []).map((vm) => ({
    code: 'plan.destroy-unseen',
    what: `${describeOutage(facts, vm)}, so VM ${vm.vmid} (${vm.name}) cannot be destroyed`,
    where: vm.name,
    remedy: `Plan again when it is back. ${goneForGood(facts, vm)}.`,
    retry: 'later',
  }))
}

/** Without quorum Proxmox refuses every change, which a run would find out only after it has drained a node. */
export function checkProxmoxQuorum(
  { offers = {} }: PlanFacts,
  changes: readonly { readonly connection: string }[],
): readonly ProblemFields[] {
  return Object.entries(offers).flatMap(([connection, { quorum, offline = {} }]): readonly ProblemFields[] => {
    const isChanged = changes.some((change) => change.connection === connection)
    if (!isChanged || quorum === undefined || quorum === 'tied') return []
    return [
      { code: 'plan.proxmox-no-quorum', ...describeQuorum(connection, quorum, Object.keys(offline)), retry: 'later' },
    ]
  })
}

/** For the plan and for `slipway doctor`. */
export function describeQuorum(
  connection: string,
  quorum: 'lost' | 'minority' | 'tied',
  offline: readonly string[],
): { readonly what: string; readonly remedy: string } {
  const unless = quorum === 'tied' ? ', unless it has a QDevice' : ''
  const votes =
    ' If it has quorum through a QDevice or changed votes, grant the token Sys.Audit on /, so that Slipway can read that.'
  return {
    what: `Proxmox "${connection}" has no quorum without ${listNames(offline)} and refuses to change or start VMs${unless}`,
    remedy: `Start the offline nodes, and check \`pvecm status\`.${quorum === 'lost' ? '' : votes}`,
  }
}

export function outageNotes(context: PlanContext): readonly string[] {
  const { facts } = context
  return [
    ...Object.entries(facts.offers ?? {}).flatMap(([connection, { quorum, offline = {} }]) =>
      quorum === undefined ? [] : [describeQuorum(connection, quorum, Object.keys(offline)).what],
    ),
    ...leftBehind(context).map(
      (vm) =>
        `${describeOutage(facts, vm)}, so VM ${vm.vmid} (${vm.name}) cannot be inspected or destroyed, and may start again with ${vm.node}. Its name, ID and address${vm.address === undefined ? '' : ` ${vm.address}`} stay reserved until a later plan destroys it. ${goneForGood(facts, vm)}`,
    ),
  ]
}
