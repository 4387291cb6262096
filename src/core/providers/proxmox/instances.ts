import { digest } from '../../base/canonical.ts'
import { listNames } from '../../base/name-list.ts'
import { byCodeUnit } from '../../base/order.ts'
import type { DiskFacts } from '../../model/facts.ts'
import { ownerMark } from '../../model/owner-mark.ts'
import type { Instance, PlanContext } from '../../planning/context.ts'
import type { BuiltSpec } from '../../spec/cluster-spec.ts'
import { vmViews } from './vm-view.ts'
import type { PlanFacts } from '../../model/facts/observations.ts'

/** An observed VM with this cluster's owner marker. */
export type OwnedVm = PlanFacts['strays'][number]

/** Every owned VM once, whether or not its machine is in the spec. */
export function ownedVms(context: PlanContext): readonly OwnedVm[] {
  const { spec, facts } = context
  const desired = vmViews(context).flatMap(({ machine, vm, provider }): readonly OwnedVm[] => {
    if (vm?.owner !== 'this-cluster') return []
    // The marker names the machine. The user may have renamed the VM in Proxmox.
    return [{ ...vm, connection: vm.connection ?? provider.connection, name: machine.name }]
  })
  const all = [...desired, ...facts.strays, ...removedVms(spec, facts)]
  return [...new Map(all.map((vm) => [`${vm.connection}/${vm.vmid}`, vm])).values()]
}

/** Owned VMs whose machine is not in the spec, by name and ID. */
export function removedVms(spec: BuiltSpec, facts: PlanFacts): readonly OwnedVm[] {
  const desired = new Set(spec.machines.map(({ name }) => name))
  // The facts may have been gathered for an earlier spec, which still had the machine.
  const former = Object.entries(facts.machines).flatMap(([name, { vm }]) => {
    if (desired.has(name) || vm?.owner !== 'this-cluster' || vm.connection === undefined) return []
    const { connection, vmid } = vm
    const listed = facts.strays.some((stray) => stray.connection === connection && stray.vmid === vmid)
    return listed ? [] : [{ ...vm, connection, name }]
  })
  return [...facts.strays.filter(({ name }) => !desired.has(name)), ...former].sort(
    (a, b) => byCodeUnit(a.name, b.name) || a.vmid - b.vmid,
  )
}

export function toInstance(spec: BuiltSpec, owned: OwnedVm): Instance {
  const { connection, node, vmid, name, disks, snapshot } = owned
  const snapshots = snapshot === undefined ? '' : `, and all its snapshots, such as "${snapshot}"`
  const copies = describeCopies(owned)
  const vm = `VM ${vmid} on ${node}`
  const list = describeDisks(disks)
  return {
    name,
    destroyStep: { kind: 'destroy-vm', connection, machine: name, vmid, mark: ownerMark(spec, name) },
    destroySummary: `${vm} destroyed with ${disks.length === 0 ? 'its disks' : list}`,
    loss: {
      kind: 'machine',
      name,
      fingerprint: digest({ vmid, node, disks, ...(snapshot !== undefined && { hasSnapshots: true }) }),
      detail: `${vm}${disks.length === 0 ? '' : ` with its ${disks.length === 1 ? 'disk' : 'disks'} ${list}`}${snapshots}`,
      ...(copies !== '' && { copies }),
    },
  }
}

/** Deleting a VM with `purge` removes its replication jobs without their replicas, and its ID from backup jobs. */
function describeCopies({ replicatedTo, replicasUnknown, backupJobs, backupJobsUnknown }: OwnedVm): string {
  return [
    ...(replicatedTo === undefined
      ? []
      : [`its ZFS replicas stay on ${listNames(replicatedTo)} until you delete them`]),
    ...(replicasUnknown ? ['replication jobs could not be read, and any ZFS replicas stay'] : []),
    ...(backupJobsUnknown ? ['backup jobs could not be read, and it is removed from any that list it'] : []),
    ...(backupJobs === undefined
      ? []
      : [`it is removed from the backup ${backupJobs.length === 1 ? 'job' : 'jobs'} ${listNames(backupJobs)}`]),
  ].join('; ')
}

function describeDisks(disks: readonly DiskFacts[]): string {
  return disks
    .map(({ volume, sizeGiB, purpose }) => {
      // Proxmox lists a detached disk without its size.
      const about = [...(sizeGiB === 0 ? [] : [`${sizeGiB} GiB`]), ...(purpose === undefined ? [] : [`for ${purpose}`])]
      return about.length === 0 ? volume : `${volume} (${about.join(' ')})`
    })
    .join(', ')
}
