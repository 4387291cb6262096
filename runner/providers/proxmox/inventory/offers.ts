import * as z from 'zod'
import type { NodeOffer, ProxmoxOffer } from '../../../../src/core/model/facts/proxmox-offer.ts'
import type { ProxmoxApi, ProxmoxVm } from '../api.ts'
import { ifReadable, offlineNodes, type ProxmoxNode, readStorages } from '../nodes.ts'
import { readQuorum } from './quorum.ts'

/** A longer list is left out, because a truncated one would make names look missing. */
const MAX_NAMES = 200
const MAX_NODES = 100
const NAME = /^[\w.-]{1,100}$/
const DEFAULT_MTU = 1500
const Interfaces = z.array(
  z.object({
    iface: z.string(),
    type: z.string().optional(),
    mtu: z.coerce.number().int().optional().catch(undefined),
  }),
)

/** Covers every online node, because a pull request may put a VM on any of them. */
export async function readOffer(
  api: ProxmoxApi,
  vms: readonly ProxmoxVm[],
  known: readonly ProxmoxNode[],
  unread: ReadonlyMap<number, string>,
): Promise<ProxmoxOffer> {
  const unreachable = sorted([...offlineNodes(known), ...unread.values()]).slice(0, MAX_NODES)
  const idsOn = (node: string): readonly number[] =>
    [...unread.keys()].filter((vmid) => unread.get(vmid) === node).toSorted((a, b) => a - b)
  const online = known.filter(({ node }) => !unreachable.includes(node))
  const names = sorted(online.map(({ node }) => node)).slice(0, MAX_NODES)
  const nodes = await Promise.all(names.map((node) => readNodeOffer(api, node, vms)))
  const failed = nodes.flatMap((one) => one.failed)
  const templates = vms.filter(({ template }) => template).map(({ vmid }) => vmid)
  // A VM on an unreachable node may be a template.
  const hasAllTemplates = unread.size === 0 && templates.length <= MAX_NAMES
  const quorum = await readQuorum(api, known)
  return {
    ...(hasAllTemplates ? { templates } : {}),
    nodes: Object.fromEntries(nodes.map(({ node, offer }) => [node, offer])),
    ...(failed.length > 0 && { unread: failed }),
    ...(unreachable.length > 0 && { offline: Object.fromEntries(unreachable.map((node) => [node, idsOn(node)])) }),
    ...(quorum !== undefined && { quorum }),
  }
}

/** The storages and bridges that the token can use on a node. Proxmox filters both lists, so no privilege explains a failure. */
async function readNodeOffer(
  api: ProxmoxApi,
  node: string,
  vms: readonly ProxmoxVm[],
): Promise<{ readonly node: string; readonly offer: NodeOffer; readonly failed: readonly string[] }> {
  const [storages, interfaces] = await Promise.all([
    ifReadable(readStorages(api, node)),
    ifReadable(api.get(`/nodes/${node}/network?type=any_bridge`)),
  ])
  const rows = Interfaces.safeParse(interfaces).data ?? []
  const listed = rows.map(({ iface }) => iface)
  // Proxmox does not list bridges that are defined outside /etc/network/interfaces, but a running VM proves one.
  const inUse = vms.filter((vm) => vm.node === node && vm.running).flatMap(devicesOf)
  const bridges = isComplete(listed) ? sorted([...listed, ...inUse.map(({ bridge }) => bridge)]) : []
  // A bridge without an MTU of its own inherits that of its ports, which a running VM proves too.
  const mtus = rows
    .filter(({ iface, type }) => type === 'bridge' && bridges.includes(iface))
    .map(({ iface, mtu }) => {
      const proven = inUse.filter(({ bridge }) => bridge === iface).map((device) => device.mtu)
      return [iface, mtu ?? Math.max(DEFAULT_MTU, ...proven)] as const
    })
  const inactiveStorages = sorted((storages ?? []).filter(({ active }) => !active).map(({ storage }) => storage))
  const allowing = (content?: string): readonly string[] =>
    sorted(
      (storages ?? [])
        .filter((one) => content === undefined || (one.active && one.content.includes(content)))
        .map((one) => one.storage),
    )
  const all = allowing()
  const offer = {
    ...(isComplete(all) ? { storages: { all, disks: allowing('images'), imports: allowing('import') } } : {}),
    ...(isComplete(inactiveStorages) ? { inactiveStorages } : {}),
    ...(isComplete(bridges) ? { bridges, mtus: Object.fromEntries(mtus) } : {}),
  }
  const failed = [
    ...(storages === undefined ? [`storages of ${node}`] : []),
    ...(interfaces === undefined ? [`bridges of ${node}`] : []),
  ]
  return { node, offer, failed }
}

/** Every node has a storage and a bridge, so an empty list shows only that the token may not see them. */
function isComplete(names: readonly string[]): boolean {
  return names.length > 0 && names.length <= MAX_NAMES
}

function devicesOf({ config }: ProxmoxVm): readonly { readonly bridge: string; readonly mtu: number }[] {
  return Object.entries(config).flatMap(([key, value]) => {
    const bridge = /(?:^|,)bridge=([^,]+)/.exec(String(value))?.[1]
    const mtu = Number(/(?:^|,)mtu=(\d{1,5})/.exec(String(value))?.[1] ?? DEFAULT_MTU)
    return /^net\d+$/.test(key) && bridge !== undefined ? [{ bridge, mtu }] : []
  })
}

function sorted(names: readonly string[]): readonly string[] {
  return [...new Set(names)].filter((name) => NAME.test(name)).toSorted()
}
