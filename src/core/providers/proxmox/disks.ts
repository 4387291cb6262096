import { getOwn } from '../../base/records.ts'
import { diskMounts } from '../../settings/extra-disk.ts'
import type { DiskFacts } from '../../model/facts.ts'
import { isMember, isUnreachableMember, type PlanContext } from '../../planning/context.ts'
import type { PlanDraft } from '../../planning/draft.ts'
import type { ExtraDisk } from '../../spec/cluster-spec.ts'
import type { VmView } from './vm-view.ts'
import { ifPresent } from '../../base/observed.ts'

/** @param isNew - The same plan creates the VM, so it has no additional disks yet. */
export function planAttachDisks(draft: PlanDraft, { machine, provider, mark, vm }: VmView, isNew: boolean): void {
  const attached = isNew ? [] : vm?.disks
  if (attached === undefined) return
  const disks = machine.extraDisks.filter(({ purpose, sizeGiB }) => (sizeOf(attached, purpose) ?? 0) < sizeGiB)
  if (disks.length === 0) return
  const node = vm?.node ?? machine.node
  draft.add({
    id: `attach-disks/${machine.name}`,
    step: {
      kind: 'attach-disks',
      connection: provider.connection,
      machine: machine.name,
      vmid: machine.vmid,
      mark,
      disks,
    },
    machine: machine.name,
    impact: isNew ? 'nothing' : 'live',
    summary: disks.map((disk) => describeChange(disk, sizeOf(attached, disk.purpose))).join(', '),
    uses: [...new Set(disks.map(({ storage }) => `storage:${provider.connection}/${node}/${storage}`))],
  })
}

function sizeOf(disks: readonly DiskFacts[], purpose: string): number | undefined {
  return disks.find((disk) => disk.purpose === purpose)?.sizeGiB
}

function describeChange({ purpose, storage, sizeGiB }: ExtraDisk, before: number | undefined): string {
  return before === undefined
    ? `new disk ${purpose}: ${sizeGiB} GiB on ${storage}`
    : `disk ${purpose} ${before} → ${sizeGiB} GiB`
}

/** Additional disks that differ from the spec and stay so, because Slipway never shrinks, moves or removes a disk. */
export function extraDiskNotes({ spec }: PlanContext, view: VmView): readonly string[] {
  const { machine, vm, host } = view
  const willMount =
    isMember(view) &&
    !isUnreachableMember(view) &&
    diskMounts(spec, machine).some(({ purpose }) => getOwn(ifPresent(host)?.disks ?? {}, purpose) === undefined)
  return [
    ...(vm?.disks ?? []).flatMap((disk) => driftNotes(view, disk)),
    ...(willMount
      ? [
          `Slipway does not mount a disk over existing files: if the mount path on ${machine.name} is not empty, the run stops and leaves it unchanged`,
        ]
      : []),
  ]
}

function driftNotes({ machine }: VmView, { purpose, volume, sizeGiB }: DiskFacts): readonly string[] {
  if (purpose === undefined) return []
  const desired = machine.extraDisks.find((disk) => disk.purpose === purpose)
  if (desired === undefined)
    return [
      `${machine.name} keeps its disk ${purpose} (${volume}, ${sizeGiB} GiB), which the spec does not list. If its data is no longer needed, unmount it and remove it in Proxmox VE`,
    ]
  const storage = volume.split(':')[0]
  return [
    ...(sizeGiB > desired.sizeGiB
      ? [
          `The disk ${purpose} of ${machine.name} stays at ${sizeGiB} GiB, although the spec says ${desired.sizeGiB} GiB: disks cannot shrink`,
        ]
      : []),
    ...(storage === desired.storage
      ? []
      : [
          `The disk ${purpose} of ${machine.name} stays on ${storage}, although the spec says ${desired.storage}. Move it in Proxmox VE, or update the spec`,
        ]),
  ]
}
