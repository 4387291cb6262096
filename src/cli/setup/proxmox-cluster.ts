import { type ProxmoxConnection, proxmoxSetup } from '../../../runner/index.ts'
import {
  addressCount,
  type ClusterShape,
  machineCount,
  STARTER,
  type VmSize,
} from '../../../templates/starters/cluster.ts'
import { Problem } from '../../core/base/problem.ts'
import { mebibytes } from '../../core/base/quantity.ts'
import type { ClusterSpec } from '../../core/spec/cluster-spec.ts'
import { formatAddress, parseAddress, parseInterface, subnetOf } from '../../core/base/ipv4.ts'
import { addressSpelling, interfaceSpelling } from '../../core/spec/normalize/names.ts'
import type { Spelling } from '../../core/spec/normalize/spelling.ts'
import { chooseEndpoint, chooseShape } from './choose-shape.ts'
import type { Dialog } from './dialog.ts'
import type { SetupOptions } from './options.ts'
import { shapeOf } from '../init/cluster-shape.ts'
import { takenStarterAddress, takenVmIds } from '../init/free-ranges.ts'
import { afterPlacing, type Candidate, chooseNode, type Demand, hasRoom } from '../init/placement.ts'

/** Reads what Proxmox has, and returns the options of `slipway init` for a cluster that fits. */
export async function proposeProxmoxCluster(
  options: SetupOptions,
  dialog: Dialog,
  site: { readonly name: string; readonly connection: ProxmoxConnection; readonly proxy: string | undefined },
  others: readonly ClusterSpec[],
) {
  await using survey = proxmoxSetup.openSurvey(site.name, site.connection, site.proxy)
  const choose = (
    kind: 'node' | 'storage' | 'bridge',
    labels: readonly (readonly [string, string])[],
  ): Promise<string> => {
    if (labels.length === 0)
      throw new Problem({
        code: 'proxmox.refused',
        what: `the Proxmox token has access to no usable ${kind}`,
        remedy: 'Set storage= and bridge= in the script that creates the token, run it again, then run this again.',
        retry: 'later',
      })
    const choices = Object.fromEntries(labels)
    return dialog.select({
      message: `Which ${kind} should the VMs use?`,
      flag: `--${kind}`,
      given: options[kind],
      choices,
      initial: labels[0]?.[0],
    })
  }
  const nodes = await survey.nodes()
  dialog.done(`Proxmox VE ${await survey.version()}, with ${nodes.map(({ name }) => name).join(', ')}`)
  const node = await choose(
    'node',
    nodes.map(({ name, freeBytes }) => [name, `${name}, ${gibibytes(freeBytes)} GiB of free memory`]),
  )
  const storages = await survey.storages(node, 'images')
  const storage = await choose(
    'storage',
    storages.map(({ name, freeBytes }) => [name, `${name}, ${gibibytes(freeBytes)} GiB free`]),
  )
  // The script grants access to one storage for images. If there is none, doctor says how to enable `import` on the default.
  const importable = (await survey.storages(node, 'import')).map(({ name }) => name)
  const imageStorage = importable.includes(STARTER.imageStorage)
    ? undefined
    : (importable.find((name) => name.startsWith('local')) ?? importable[0])
  const bridges = await survey.bridges(node)
  const bridge = await choose(
    'bridge',
    bridges.map(({ iface, cidr }) => [iface, cidr === undefined ? iface : `${iface}, ${cidr}`]),
  )
  const placements = await survey.placements({ storage, imageStorage: imageStorage ?? STARTER.imageStorage, bridge })
  // `--node` is an instruction. A choice in the dialog is a preference, which gives way if the VMs do not fit.
  const candidates = placements.nodes.filter(({ name }) => options.node === undefined || name === node)
  const answers = await chooseShape(options, dialog)
  const shape = shapeOf(answers)
  const [machines, addresses] = [machineCount(shape), addressCount(shape, options.endpoint)]
  const vmNodes = placeVms(shape, candidates, node, dialog)
  const network = bridges.find(({ iface }) => iface === bridge)
  // Only the user knows which addresses DHCP hands out, so there is no default.
  const subnet = network?.cidr === undefined ? '' : `, where ${node} has ${network.cidr}`
  if (options.firstAddress === undefined)
    dialog.info(
      `The cluster needs ${addresses === 1 ? 'one address' : `${addresses} consecutive addresses`} on ${bridge}${subnet}, unused and outside the DHCP range.${addresses > machines ? ' The last one is for the Kubernetes API.' : ''}`,
    )
  const inUse = [...placements.addresses, network?.gateway ?? '']
  const typedAddress = await dialog.text({
    message: 'Which is the first address?',
    flag: '--first-address',
    given: options.firstAddress,
    example: '192.168.1.21/24',
    validate(text) {
      const first = parseInterface(canonical(interfaceSpelling, text))
      if (first === undefined) return 'must be an address with a prefix length, such as 192.168.1.21/24'
      const taken = takenStarterAddress(first.address, addresses, others, inUse)
      return taken && `must start an unused range, but a cluster, a Proxmox node or the gateway has ${taken}`
    },
  })
  const firstAddress = canonical(interfaceSpelling, typedAddress)
  if (options.vlan === undefined && network?.cidr !== undefined && !isInSubnet(firstAddress, network.cidr))
    dialog.warn(
      `${firstAddress} is outside the subnet of ${bridge}, where ${node} has ${network.cidr}. Unless that bridge carries both subnets, the VMs will be unreachable: correct their addresses and gateway, or set a VLAN.`,
    )
  const gateway = await dialog.text({
    message: 'What is their gateway?',
    flag: '--gateway',
    given: options.gateway,
    initial: likelyGateway(firstAddress, network?.gateway),
    validate: (text) =>
      parseAddress(canonical(addressSpelling, text)) === undefined ? 'must be an IPv4 address' : undefined,
  })
  const endpoint =
    shape.controlPlanes === 1 || options.endpoint !== undefined
      ? await chooseEndpoint(options, dialog, (address) => takenStarterAddress(address, 1, others, inUse) !== undefined)
      : undefined
  const firstId = await dialog.text({
    message: `Which is the first VM id? The cluster needs ${machines} in a row.`,
    flag: '--first-id',
    given: options.firstId ?? (await survey.firstFreeId(STARTER.firstId, machines, takenVmIds(others)))?.toString(),
    validate: (text) => (/^[1-9]\d{2,8}$/.test(text) ? undefined : 'must be a number from 100 to 999999999'),
  })
  return {
    connection: site.name,
    node,
    ...answers,
    nodes: vmNodes,
    storage,
    ...(imageStorage && { imageStorage }),
    bridge,
    firstAddress,
    gateway: canonical(addressSpelling, gateway),
    endpoint,
    firstId,
  }
}

/** An answer may be spelled in any way that the cluster file accepts. */
function canonical(spelling: Spelling, text: string): string {
  const value = spelling.read(text)
  return typeof value === 'string' ? value : text
}

/**
 * The node of each VM, control planes first. Further control planes are spread across the nodes. A worker joins the
 * first control plane, unless its node has no room left.
 */
function placeVms(
  shape: ClusterShape,
  nodes: readonly Candidate[],
  preferred: string,
  dialog: Dialog,
): readonly string[] {
  const demands = (count: number, role: string, { cores, memory, disk }: VmSize): readonly Demand[] =>
    Array.from({ length: count }, () => ({
      role,
      cores,
      memoryMiB: mebibytes(memory) ?? 0,
      diskGiB: (mebibytes(disk) ?? 0) / 1024,
    }))
  let candidates = nodes
  const full = new Set<string>()
  const placed: string[] = []
  for (const demand of [
    ...demands(shape.controlPlanes, 'control-plane', shape.controlPlaneSize),
    ...demands(shape.workers, 'worker', shape.workerSize),
  ]) {
    const controlPlanes = placed.slice(0, shape.controlPlanes)
    const node = placed.length === 0 ? preferred : chooseNode(candidates, demand, { preferred, controlPlanes })
    if (candidates.some((one) => one.name === node && !hasRoom(one, demand))) full.add(node)
    candidates = afterPlacing(candidates, node, demand)
    placed.push(node)
  }
  if (full.size > 0)
    dialog.warn(
      `The VMs need more memory, storage or CPUs than ${[...full].join(' and ')} can give. Reduce \`memory\`, \`disk\` or \`cores\` in the spec.`,
    )
  return placed
}

/** The node's own gateway if it is in the VMs' subnet, otherwise the subnet's first address. */
function likelyGateway(firstAddress: string, ofNode: string | undefined): string | undefined {
  const first = parseInterface(firstAddress)
  if (first === undefined) return undefined
  const { base } = subnetOf(first.address, first.prefix)
  const known = parseAddress(ofNode ?? '')
  return known !== undefined && subnetOf(known, first.prefix).base === base ? ofNode : formatAddress(base + 1)
}

/** True also if that is unknown. */
function isInSubnet(address: string, cidr: string): boolean {
  const [own, other] = [parseInterface(address), parseInterface(cidr)]
  if (own === undefined || other === undefined) return true
  return subnetOf(own.address, other.prefix).base === subnetOf(other.address, other.prefix).base
}

function gibibytes(bytes: number): number {
  return Math.floor(bytes / 2 ** 30)
}
