import type { VmFacts } from '../../model/facts.ts'
import { mirrored } from '../../mirror.ts'
import type { ProxmoxProvider, VirtualMachine } from '../../spec/cluster-spec.ts'
import type { StepId } from '../../model/step.ts'
import { attachDisks, extraSizes } from './disks.ts'
import type { PlanDraft } from '../../planner/draft.ts'
import { isMember, getOwn, type MachineView, type PlanContext } from '../../planner/context.ts'

type VmView = MachineView & { readonly machine: VirtualMachine; readonly provider: ProxmoxProvider }

function isVm(view: MachineView): view is VmView {
  return view.machine.kind === 'vm' && view.provider !== undefined
}

/** Images, then machines that are missing, too small, or switched off. Nodes that have to restart get their turn later. */
export function planProxmox(situation: PlanContext, draft: PlanDraft): void {
  const vms = situation.machines.filter(isVm).filter(({ skipped }) => !skipped)
  const missing = vms.filter(({ vm }) => vm === 'to-make')
  for (const view of missing) fetchImage(situation, draft, view)
  const isNew = (view: VmView) => view.vm === 'to-make' || isPartiallyCreated(view)
  for (const view of vms) if (isNew(view)) create(draft, view)
  for (const view of vms) if (!restartsNode(situation, view)) planResize(situation, draft, view, [])
  for (const view of vms) attachDisks(draft, view, isNew(view))
  for (const view of vms) start(situation, draft, view)
}

/**
 * A VM of ours that is off and never answered: it was cut off before it had its settings, or was given ones that it cannot be
 * reached by. Whoever answered once has a recorded host key, and facts about its host with it.
 */
export function isPartiallyCreated(view: MachineView): boolean {
  const { vmFacts, host } = view
  return vmFacts?.owner === 'this-cluster' && !vmFacts.running && host === undefined && !isMember(view)
}

/** Whether another number of cores or another memory makes a node restart, or a machine that may be one. */
function restartsNode({ facts }: PlanContext, view: MachineView): boolean {
  return restarts(view) && (isMember(view) || facts.apiSilent === true)
}

/** Whether a node is to be drained and restarted for its size. */
export function needsResize(view: MachineView): boolean {
  return isMember(view) && !view.skipped && restarts(view)
}

function restarts(view: MachineView): boolean {
  return isVm(view) && view.vmFacts?.running === true && computesOtherwise(view, view.vmFacts)
}

function computesOtherwise({ machine }: VmView, { cores, memoryMiB }: VmFacts): boolean {
  return cores !== machine.cores || memoryMiB !== machine.memoryMiB
}

/** Key of a storage in `facts.images`. */
export function imageKey(connection: string, node: string, storage: string): string {
  return `${connection}/${node}/${storage}`
}

function fetchImageId(view: VmView): string {
  const { connection, imageStorage, image } = view.provider
  return `fetch-image/${connection}:${view.machine.node}:${imageStorage}:${image.file}`
}

function fetchImage({ spec, facts }: PlanContext, draft: PlanDraft, view: VmView): void {
  const { connection, imageStorage: storage, image, template } = view.provider
  const { node } = view.machine
  const key = imageKey(connection, node, storage)
  if (template !== undefined || getOwn(facts.images, key)?.includes(image.file) === true) return
  draft.add({
    id: fetchImageId(view),
    step: {
      kind: 'fetch-image',
      connection,
      node,
      storage,
      url: mirrored(image.url, spec.mirrors.osImages),
      file: image.file,
      ...(image.checksum === undefined ? {} : { checksum: image.checksum }),
    },
    impact: 'nothing',
    summary: `download ${image.name} to ${storage} on ${node}`,
    uses: [`image:${key}`],
  })
}

function create(draft: PlanDraft, view: VmView): void {
  const { machine, provider, mark } = view
  draft.add({
    id: `create-vm/${machine.name}`,
    step: {
      kind: 'create-vm',
      connection: provider.connection,
      machine: machine.name,
      node: machine.node,
      vmid: machine.vmid,
      mark,
      ...(provider.pool === undefined ? {} : { pool: provider.pool }),
      cores: machine.cores,
      memoryMiB: machine.memoryMiB,
      diskGiB: machine.diskGiB,
      storage: provider.storage,
      source:
        provider.template === undefined
          ? { kind: 'image', storage: provider.imageStorage, file: provider.image.file }
          : { kind: 'template', vmid: provider.template },
      cpuType: provider.cpuType,
      ...(machine.passthrough.length === 0 ? {} : { passthrough: machine.passthrough }),
      bridge: provider.bridge,
      ...(provider.vlan === undefined ? {} : { vlan: provider.vlan }),
      address: `${machine.address}/${machine.prefixLength}`,
      gateway: provider.gateway,
      nameservers: provider.nameservers,
      ...(provider.searchDomain === undefined ? {} : { searchDomain: provider.searchDomain }),
      user: provider.user,
      authorizedKeys: provider.authorizedKeys,
    },
    after: [fetchImageId(view), `remove-node/${machine.name}`],
    machine: machine.name,
    impact: view.rebuilt ? 'replace' : 'nothing',
    summary: `${view.rebuilt ? 'made anew' : view.vm === 'there' ? 'settings of its first start' : 'new'} on ${machine.node}: ${describeSize(machine)}`,
    uses: [`storage:${provider.connection}/${machine.node}/${provider.storage}`],
  })
}

/** @param after - Steps that it waits for beside the one before it on the same machine. */
export function planResize({ spec }: PlanContext, draft: PlanDraft, view: MachineView, after: readonly StepId[]): void {
  if (!isVm(view) || view.vmFacts === undefined) return
  const { machine, provider, mark, vmFacts } = view
  const disk = vmFacts.disks[0]?.sizeGiB
  const grows = disk !== undefined && disk < machine.diskGiB
  if (!computesOtherwise(view, vmFacts) && !grows) return
  const restart = restarts(view)
  draft.add({
    id: `resize-vm/${machine.name}`,
    step: {
      kind: 'resize-vm',
      connection: provider.connection,
      machine: machine.name,
      vmid: machine.vmid,
      mark,
      cores: machine.cores,
      memoryMiB: machine.memoryMiB,
      diskGiB: machine.diskGiB,
      restart,
    },
    after,
    machine: machine.name,
    impact: restart ? 'reboot' : 'live',
    summary: changes(view, disk),
    uses: restart && machine.role === 'control-plane' ? [`etcd:${spec.name}`] : [],
  })
  if (restart) awaitHost(draft, view, 'answers SSH again')
}

function start({ leaving }: PlanContext, draft: PlanDraft, view: VmView): void {
  const { machine, provider, mark, vmFacts } = view
  if (view.vm !== 'to-make' && vmFacts?.running !== false) return
  draft.add({
    id: `start-vm/${machine.name}`,
    step: { kind: 'start-vm', connection: provider.connection, machine: machine.name, vmid: machine.vmid, mark },
    // Whoever has its address until then, or may have it, is gone first.
    after: leaving
      .filter(({ node }) => node === undefined || node.address === machine.address)
      .flatMap(({ name }) => [`remove-node/${name}`, `destroy-vm/${name}`]),
    machine: machine.name,
    impact: 'nothing',
    summary: 'switched on',
  })
  awaitHost(draft, view, 'boots and answers SSH')
}

/** Waits for a machine to answer; once in a plan. */
export function awaitHost(draft: PlanDraft, view: MachineView, summary: string): void {
  const { machine, target, mark } = view
  draft.add({
    id: `await-host/${machine.name}`,
    step: {
      kind: 'await-host',
      target,
      ...(isVm(view) ? { vm: { connection: view.provider.connection, vmid: view.machine.vmid, mark } } : {}),
    },
    machine: machine.name,
    impact: 'nothing',
    summary,
  })
}

export function describeSize(machine: VirtualMachine): string {
  const devices = machine.passthrough.map((name) => `, ${name}`).join('')
  return `${machine.cores} cores, ${gib(machine.memoryMiB)}, ${machine.diskGiB} GiB disk${extraSizes(machine)}${devices}`
}

function changes({ machine, vmFacts }: VmView, disk: number | undefined): string {
  const parts = [
    vmFacts !== undefined && vmFacts.cores !== machine.cores ? `${vmFacts.cores} → ${machine.cores} cores` : '',
    vmFacts !== undefined && vmFacts.memoryMiB !== machine.memoryMiB
      ? `memory ${gib(vmFacts.memoryMiB)} → ${gib(machine.memoryMiB)}`
      : '',
    disk !== undefined && disk < machine.diskGiB ? `disk ${disk} → ${machine.diskGiB} GiB` : '',
  ]
  return parts.filter((part) => part !== '').join(', ')
}

/** `8 GiB`, or `1,536 MiB` where it is no whole number of GiB. */
function gib(memoryMiB: number): string {
  return memoryMiB % 1024 === 0 ? `${memoryMiB / 1024} GiB` : `${memoryMiB} MiB`
}
