import { isRecord } from '../../../src/core/base/records.ts'
import { DISK_SERIAL } from '../../../src/core/settings/extra-disk.ts'
import { Problem } from '../../../src/core/base/problem.ts'
import type { ExtraDisk } from '../../../src/core/spec/cluster-spec.ts'
import type { Step } from '../../../src/core/model/step.ts'
import type { Action } from '../../executor/action.ts'
import type { Lan } from '../../lan/lan.ts'
import type { ProxmoxApi, ProxmoxVm } from './api.ts'
import { bootDisk, disksOf, type VmDisk } from './disk.ts'
import { missingVm, ownedVm, existingVm, vmPath } from './owned-vm.ts'
import { taskOptions } from './running-tasks.ts'
import { proxmoxApi } from './connect.ts'

/** Storages that preallocate take minutes for a large disk. */
const TIMEOUT_MS = 20 * 60_000

export const attachDisks: Action<'attach-disks', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check(step, lan) {
    const api = proxmoxApi(lan, step.connection)
    const vm = await ownedVm(api, step)
    if (vm === undefined) throw missingVm(step)
    const present = await activeDisks(api, vm)
    return step.disks.every((disk) => (find(present, disk)?.sizeGiB ?? 0) >= disk.sizeGiB) ? 'done' : 'needed'
  },
  async apply(step, lan, context) {
    const api = proxmoxApi(lan, step.connection)
    const vm = await existingVm(api, step, lan.clock, context)
    const options = () => taskOptions(lan, context)
    const missing = step.disks.filter((disk) => find(disksOf(vm), disk) === undefined)
    if (missing.length > 0)
      await api.change(
        'POST',
        `${vmPath(vm)}/config`,
        // If two requests race to add the disks, the digest lets only one succeed.
        { ...newDisks(vm, missing, step), digest: vm.config['digest'] },
        options(),
      )
    const before = await activeDisks(api, vm)
    for (const disk of step.disks) {
      const present = find(before, disk)
      if (present !== undefined && present.sizeGiB < disk.sizeGiB)
        await api.change('PUT', `${vmPath(vm)}/resize`, { disk: present.key, size: `${disk.sizeGiB}G` }, options())
    }
    const now = await activeDisks(api, await existingVm(api, step, lan.clock, context))
    const pending = step.disks.filter((disk) => find(now, disk) === undefined)
    if (pending.length > 0)
      throw new Problem({
        code: 'proxmox.no-hotplug',
        what: `VM ${step.vmid} cannot use ${pending.map(({ purpose }) => purpose).join(' and ')} until it restarts, because the disk was not hot-plugged`,
        where: step.machine,
        remedy: `Restart ${step.machine} when its pods can be interrupted (\`qm reboot ${step.vmid}\`). To add disks without a restart, enable "disk" in the VM's Hotplug option.`,
        next: 'apply',
        retry: 'later',
      })
  },
}

function find(disks: readonly VmDisk[], { purpose }: ExtraDisk): VmDisk | undefined {
  return disks.find((disk) => disk.purpose === purpose)
}

/** The VM's disks, excluding those that are pending until its next start. */
async function activeDisks(api: ProxmoxApi, vm: ProxmoxVm): Promise<readonly VmDisk[]> {
  if (!vm.running) return disksOf(vm)
  const config = await api.get(`${vmPath(vm)}/config?current=1`)
  return isRecord(config) ? disksOf({ config }) : []
}

/** Places new disks on the boot disk's bus, in later slots, because the VM may boot from whichever disk comes first. */
function newDisks(
  vm: ProxmoxVm,
  disks: readonly ExtraDisk[],
  { machine, vmid }: Step<'attach-disks'>,
): Readonly<Record<string, string>> {
  const [, bus, first] = /^(scsi|virtio)(\d+)$/.exec(bootDisk(vm)?.key ?? '') ?? []
  if (bus === undefined)
    throw new Problem({
      code: 'proxmox.no-bus',
      what: `VM ${vmid} boots from ${bootDisk(vm)?.key ?? 'no disk'}, but additional disks need SCSI or VirtIO`,
      where: machine,
      remedy: 'Create machines from an image, or from a template with a SCSI or VirtIO disk.',
      retry: 'later',
    })
  const threads = bus === 'virtio' || vm.config['scsihw'] === 'virtio-scsi-single'
  const options = `discard=on${threads ? ',iothread=1' : ''}${bus === 'scsi' ? ',ssd=1' : ''}`
  let slot = Number(first)
  return Object.fromEntries(
    disks.map(({ purpose, storage, sizeGiB }) => {
      do slot += 1
      while (vm.config[`${bus}${slot}`] !== undefined)
      return [`${bus}${slot}`, `${storage}:${sizeGiB},${options},serial=${DISK_SERIAL}${purpose}`]
    }),
  )
}
