import { isRecord } from '../../../src/core/model/conditions.ts'
import { DISK_SERIAL } from '../../../src/core/extra-disk.ts'
import { Problem } from '../../../src/core/model/problem.ts'
import type { ExtraDisk } from '../../../src/core/spec/cluster-spec.ts'
import type { Step } from '../../../src/core/model/step.ts'
import type { Action } from '../../executor/action.ts'
import type { Lan } from '../../clients/lan.ts'
import type { ProxmoxApi, ProxmoxVm } from './api.ts'
import { bootDisk, disksOf, type VmDisk } from './disk.ts'
import { missingVm, ownedVm, existingVm, vmPath } from './owned-vm.ts'
import { proxmoxApi } from './connect.ts'

/** Storages that write every byte of a new disk take minutes for a large one. */
const TIMEOUT_MS = 20 * 60_000

export const attachDisks: Action<'attach-disks', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check(step, lan) {
    const api = proxmoxApi(lan, step.connection)
    const vm = await ownedVm(api, step)
    if (vm === undefined) throw missingVm(step)
    const present = await inUse(api, vm)
    return step.disks.every((disk) => (find(present, disk)?.sizeGiB ?? 0) >= disk.sizeGiB) ? 'done' : 'needed'
  },
  async apply(step, lan, context) {
    const api = proxmoxApi(lan, step.connection)
    const vm = await existingVm(api, step, lan.clock, context)
    const options = () => ({ timeoutMs: context.deadline - lan.clock.now(), signal: context.signal })
    const missing = step.disks.filter((disk) => find(disksOf(vm), disk) === undefined)
    if (missing.length > 0)
      await api.change(
        'POST',
        `${vmPath(vm)}/config`,
        // Of two requests that both saw none, the digest lets one through.
        { ...newDisks(vm, missing, step), digest: vm.config['digest'] },
        options(),
      )
    const before = await inUse(api, vm)
    for (const disk of step.disks) {
      const present = find(before, disk)
      if (present !== undefined && present.sizeGiB < disk.sizeGiB)
        await api.change('PUT', `${vmPath(vm)}/resize`, { disk: present.key, size: `${disk.sizeGiB}G` }, options())
    }
    const now = await inUse(api, await existingVm(api, step, lan.clock, context))
    const waiting = step.disks.filter((disk) => find(now, disk) === undefined)
    if (waiting.length > 0)
      throw new Problem({
        code: 'proxmox.no-hotplug',
        what: `VM ${step.vmid} has ${waiting.map(({ purpose }) => purpose).join(' and ')} in its hardware, but does not see it before its next start`,
        where: step.machine,
        remedy: `Restart ${step.machine} when its pods may be away (\`qm reboot ${step.vmid}\`), then comment \`/slipway apply\`. Disks are plugged in live where the VM's option Hotplug has "disk".`,
        retry: 'later',
      })
  },
}

function find(disks: readonly VmDisk[], { purpose }: ExtraDisk): VmDisk | undefined {
  return disks.find((disk) => disk.purpose === purpose)
}

/** The disks that a VM has now, without those that wait for its next start. */
async function inUse(api: ProxmoxApi, vm: ProxmoxVm): Promise<readonly VmDisk[]> {
  if (!vm.running) return disksOf(vm)
  const config = await api.get(`${vmPath(vm)}/config?current=1`)
  return isRecord(config) ? disksOf({ config }) : []
}

/** On the bus of the disk that the VM starts from, and behind it: the first one of all may be what it starts from. */
function newDisks(
  vm: ProxmoxVm,
  disks: readonly ExtraDisk[],
  { machine, vmid }: Step<'attach-disks'>,
): Readonly<Record<string, string>> {
  const [, bus, first] = /^(scsi|virtio)(\d+)$/.exec(bootDisk(vm)?.key ?? '') ?? []
  if (bus === undefined)
    throw new Problem({
      code: 'proxmox.no-bus',
      what: `VM ${vmid} starts from ${bootDisk(vm)?.key ?? 'no disk'}, and further disks need SCSI or VirtIO`,
      where: machine,
      remedy: 'Make machines from an image, or from a template whose disk is on one of the two.',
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
