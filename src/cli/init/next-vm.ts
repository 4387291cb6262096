import type { RunnerConfig } from '../../../runner/index.ts'
import { Problem } from '../../core/base/problem.ts'
import { getOwn } from '../../core/base/records.ts'
import type { ClusterSpec, VirtualMachine } from '../../core/spec/cluster-spec.ts'
import { freeAddressNear, freeId, takenVmIds } from './free-ranges.ts'
import { afterPlacing, type Candidate, chooseNode, type Demand, hasRoom } from './placement.ts'

/** Where `node add` puts a VM, or a range of VMs with consecutive ids and addresses. */
export interface NextVm {
  readonly id: number
  /** With its prefix length. Absent if the subnet is full. */
  readonly address: string | undefined
  /** One for each VM. */
  readonly nodes: readonly string[]
  /** The addresses of the Proxmox nodes, if Proxmox was asked. */
  readonly nodeAddresses: readonly string[]
  /** What the user should know, one sentence each. */
  readonly notes: readonly string[]
}

export interface VmRequest {
  readonly spec: ClusterSpec
  /** Every cluster of the repository. */
  readonly all: readonly ClusterSpec[]
  /** The VM whose provider and subnet the new one shares, and whose id and address it follows. */
  readonly like: VirtualMachine
  readonly demand: Demand
  readonly count: number
  /** Absent if Proxmox must not be contacted. */
  readonly config: RunnerConfig | undefined
}

/** What Proxmox knows and the repository does not. */
interface Survey {
  readonly candidates: readonly Candidate[]
  readonly id: number | undefined
  /** The addresses of the Proxmox nodes themselves. */
  readonly addresses: readonly string[]
}

/** Chooses an unused id and address, and a node with room. Without Proxmox, it goes by the repository alone. */
export async function nextVm(request: VmRequest): Promise<NextVm> {
  const { spec, all, like, demand, count } = request
  const notes: string[] = []
  const survey = await surveyProxmox(request).catch((error: unknown) => {
    if (!(error instanceof Problem)) throw error
    notes.push(`The id and the node were not checked with Proxmox: ${error.what}.`)
  })
  const vms = spec.machines.filter((machine) => machine.kind === 'vm')
  const used = [...new Set(vms.filter(({ provider }) => provider === like.provider).map(({ node }) => node))]
  let candidates: readonly Candidate[] = survey?.candidates ?? used.map((name) => ({ name }))
  const controlPlanes = vms.filter(({ role }) => role === 'control-plane').map(({ node }) => node)
  const nodes: string[] = []
  let fits = true
  while (nodes.length < count) {
    fits &&= candidates.some((candidate) => hasRoom(candidate, demand))
    const node = chooseNode(candidates, demand, { preferred: like.node, controlPlanes: [...controlPlanes, ...nodes] })
    candidates = afterPlacing(candidates, node, demand)
    nodes.push(node)
  }
  if (!fits) notes.push('No Proxmox node has enough free memory, storage and CPUs.')
  return {
    id: survey?.id ?? freeId(all, like.vmid, count),
    address: freeAddressNear(like, all, survey?.addresses ?? [], count),
    nodes,
    nodeAddresses: survey?.addresses ?? [],
    notes,
  }
}

async function surveyProxmox({ spec, all, like, count, config }: VmRequest): Promise<Survey | undefined> {
  const provider = getOwn(spec.providers, like.provider)
  const connection = config && provider && getOwn(config.connections, provider.connection)
  if (config === undefined || provider === undefined || connection?.kind !== 'proxmox') return undefined
  const { proxmoxSetup } = await import('../../../runner/index.ts')
  await using survey = proxmoxSetup.openSurvey(provider.connection, connection, config.proxy)
  const vms = spec.machines.filter((machine) => machine.kind === 'vm').filter((vm) => vm.provider === like.provider)
  const { nodes, addresses } = await survey.placements(provider)
  // A template on local storage can be cloned only on its own node.
  const allowed = provider.template === undefined ? config.allow.nodes : []
  let candidates: readonly Candidate[] = nodes.filter(
    ({ name }) => allowed.includes(name) || vms.some(({ node }) => node === name),
  )
  // Proxmox does not count the VMs that the spec has and no run has created yet.
  for (const vm of vms) if (!(await survey.isTaken(vm.vmid))) candidates = afterPlacing(candidates, vm.node, vm)
  return { candidates, addresses, id: await survey.firstFreeId(like.vmid, count, takenVmIds(all)) }
}
