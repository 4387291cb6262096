import { listNames } from '../../base/name-list.ts'
import type { ProblemFields } from '../../base/problem.ts'
import { getOwn } from '../../base/records.ts'
import type { NodeOffer, ProxmoxOffer } from '../../model/facts/proxmox-offer.ts'
import { isPartiallyCreated, type VmView } from './vm-view.ts'
import type { PlanFacts } from '../../model/facts/observations.ts'

const MAX_LISTED = 20
const USES = { disks: 'VM disks', imports: 'imported images' } as const

/** Rejects the storages, templates and bridges that new VMs and disks need and that Proxmox is known not to offer. */
export function checkNames({ offers = {} }: PlanFacts, views: readonly VmView[]): readonly ProblemFields[] {
  const problems = views.flatMap((view) => {
    const offer = getOwn(offers, view.provider.connection)
    if (offer === undefined) return []
    const node = view.vm?.node ?? view.machine.node
    const here = getOwn(offer.nodes, node) ?? {}
    return [
      ...checkStorages(view, node, here),
      ...(view.presence === 'missing' ? [...checkTemplate(view, offer), ...checkBridge(view, here.bridges)] : []),
      ...(view.presence === 'missing' || isPartiallyCreated(view) ? checkMtu(view, node, here) : []),
    ]
  })
  // The VMs of one provider have the same mistake.
  return [...new Map(problems.map((problem) => [`${problem.where} ${problem.what}`, problem])).values()]
}

/** Names the nodes on which {@link checkNames} could not check a new VM. */
export function uncheckedNameNotes({ offers = {} }: PlanFacts, views: readonly VmView[]): readonly string[] {
  const nodes = views.flatMap(({ machine: { node }, provider, presence }) => {
    const offer = getOwn(getOwn(offers, provider.connection)?.nodes ?? {}, node)
    const isUnchecked = offer !== undefined && (offer.storages === undefined || offer.bridges === undefined)
    return presence === 'missing' && isUnchecked ? [node] : []
  })
  if (nodes.length === 0) return []
  return [
    `The storages or bridges of ${listNames([...new Set(nodes)])} could not be read, so those of the new VMs are unchecked`,
  ]
}

function checkStorages(
  view: VmView,
  node: string,
  { storages, inactiveStorages = [] }: NodeOffer,
): readonly ProblemFields[] {
  if (storages === undefined) return []
  const { machine, provider, vm, presence } = view
  const check = (storage: string, where: string, field: string, use: keyof typeof USES): readonly ProblemFields[] => {
    if (storages[use].includes(storage)) return []
    const reject = (code: string, what: string, fix: string): readonly ProblemFields[] => [
      {
        code,
        what,
        where,
        remedy: `Correct \`${field}\`, or ${fix}. ${choices(`Storages for ${USES[use]}`, storages[use])}`,
        retry: 'later',
      },
    ]
    if (!storages.all.includes(storage))
      return reject(
        'plan.no-storage',
        `${node} has no storage "${storage}", or the token cannot see it`,
        `grant the token access to /storage/${storage}`,
      )
    const reason = inactiveStorages.includes(storage)
      ? 'is disabled, limited to other nodes or not mounted'
      : `does not allow ${USES[use]}`
    return reject(
      'plan.storage-unusable',
      `storage "${storage}" on ${node} ${reason}`,
      'change the storage under Datacenter → Storage',
    )
  }
  const isNew = presence === 'missing'
  const newDisks = machine.extraDisks.filter(
    ({ purpose, storage }) =>
      !(isNew && storage === provider.storage) && vm?.disks.some((disk) => disk.purpose === purpose) !== true,
  )
  return [
    ...(isNew ? check(provider.storage, setting(view, 'storage'), 'storage', 'disks') : []),
    ...(isNew && provider.template === undefined
      ? check(provider.imageStorage, setting(view, 'imageStorage'), 'imageStorage', 'imports')
      : []),
    ...newDisks.flatMap(({ storage }) => check(storage, machine.name, 'extraDisks[].storage', 'disks')),
  ]
}

function checkTemplate(view: VmView, { templates }: ProxmoxOffer): readonly ProblemFields[] {
  const { template, connection } = view.provider
  if (template === undefined || templates === undefined || templates.includes(template)) return []
  return [
    {
      code: 'plan.no-template',
      what: `Proxmox "${connection}" has no template ${template}, or the token cannot see it`,
      where: setting(view, 'template'),
      remedy: `Correct \`template\`, use \`image\` instead, or grant the token VM.Audit and VM.Clone on /vms/${template}. ${choices('Templates', templates.map(String))}`,
      retry: 'later',
    },
  ]
}

function checkBridge(view: VmView, bridges: NodeOffer['bridges']): readonly ProblemFields[] {
  const { bridge } = view.provider
  if (bridges === undefined || bridges.includes(bridge)) return []
  return [
    {
      code: 'plan.no-bridge',
      what: `${view.machine.node} has no bridge "${bridge}", or the token cannot see it`,
      where: setting(view, 'bridge'),
      remedy: `Correct \`bridge\`, or grant the token SDN.Use on it. Proxmox lists only SDN VNets and the bridges in /etc/network/interfaces. ${choices('Bridges', bridges)}`,
      retry: 'later',
    },
  ]
}

/** Proxmox creates such a VM, and then refuses to start it. */
function checkMtu(view: VmView, node: string, { mtus = {} }: NodeOffer): readonly ProblemFields[] {
  const { machine, provider } = view
  const mtu = machine.mtu ?? provider.mtu
  const limit = getOwn(mtus, provider.bridge)
  if (mtu === undefined || limit === undefined || mtu <= limit) return []
  return [
    {
      code: 'plan.mtu-above-bridge',
      what: `MTU ${mtu} is larger than the MTU ${limit} of bridge "${provider.bridge}" on ${node}`,
      where: machine.mtu === undefined ? setting(view, 'mtu') : machine.name,
      remedy: `Set \`mtu\` to ${limit} or less, or set the MTU on the bridge itself under ${node} → System → Network.`,
      retry: 'later',
    },
  ]
}

function setting({ machine }: VmView, field: string): string {
  return `spec.providers.${machine.provider}.${field}`
}

function choices(title: string, names: readonly string[]): string {
  const more = names.length > MAX_LISTED ? ` and ${names.length - MAX_LISTED} more` : ''
  return `${title}: ${names.slice(0, MAX_LISTED).join(', ') || 'none'}${more}.`
}
