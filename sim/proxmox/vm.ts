import { createHash } from 'node:crypto'
import type { MachineDisk, MachineSpec } from '../machine.ts'
import { failed } from './errors.ts'
import { cloudInitOf } from './cloud-init.ts'
import { DISK_KEY } from './config-keys.ts'
import type { Value } from './config-keys.ts'
import { parseProperties, parseSize } from './property.ts'
import type { Storages, Volume } from './storage.ts'

const MIB = 2 ** 20
const GIB = 2 ** 30
/**
 * The guest sees only this many characters of a serial number. @see
 * https://docs.oasis-open.org/virtio/virtio/v1.2/virtio-v1.2.html (VIRTIO_BLK_T_GET_ID)
 */
const SERIAL_LENGTH = 20
/** Defaults of `POST /nodes/{node}/qemu`. */
const DEFAULT_MEMORY_MIB = 512

export interface Vm {
  readonly vmid: number
  node: string
  config: Map<string, Value>
  /** Changes that apply at the next start; `undefined` deletes the key. */
  pending: Map<string, Value | undefined>
  running: boolean
  /** Milliseconds since the epoch. */
  startedAt?: number
  pool?: string
  /** Present if the HA manager manages the VM. */
  ha?: HaResource
}

/** A VM's entry in the HA manager, as in the recorded responses of a Proxmox VE 9.2 cluster. */
export interface HaResource {
  requested: 'started' | 'stopped'
  state: 'started' | 'request_stop' | 'stopped' | 'migrate' | 'error'
  /** The timeout of the last stop request in seconds. 0 cuts the power at once. */
  stopTimeout?: number
  /** Set while the manager works on the VM. */
  work?: Promise<void>
}

export const memoryMiB = (vm: Vm): number =>
  Number(String(vm.config.get('memory') ?? DEFAULT_MEMORY_MIB).replace('current=', ''))

export const cores = (vm: Vm): number => Number(vm.config.get('cores') ?? 1) * Number(vm.config.get('sockets') ?? 1)

export const isTemplate = (vm: Vm): boolean => vm.config.get('template') === 1

export function digestOf(vm: Vm): string {
  const lines = [...vm.config, ...[...vm.pending].map(([key, value]) => [`pending:${key}`, value])]
  return createHash('sha1').update(JSON.stringify(lines)).digest('hex')
}

/** @throws {@link PveError} 500 `VM is locked (backup)`, as for any change to a locked VM. */
export function assertUnlocked(vm: Vm): void {
  const lock = vm.config.get('lock')
  if (lock !== undefined) throw failed(`VM is locked (${lock})`)
}

/** The VM's disks in config order, without CD-ROM and cloud-init drives. */
export function disksOf(vm: Vm): readonly { readonly key: string; readonly volid: string; readonly value: string }[] {
  return [...vm.config].flatMap(([key, value]) => {
    if (!DISK_KEY.test(key)) return []
    const { first, named } = parseProperties(String(value))
    return named.get('media') === 'cdrom' ? [] : [{ key, volid: named.get('file') ?? first, value: String(value) }]
  })
}

/** The disk to boot from: the first of `boot: order=…`, else the first disk that is not firmware state. */
function bootEntry(vm: Vm): ReturnType<typeof disksOf>[number] | undefined {
  const disks = disksOf(vm).filter(({ key }) => /^(scsi|virtio|sata|ide)/.test(key))
  const order = /order=([^,]*)/.exec(String(vm.config.get('boot') ?? ''))?.[1]?.split(';') ?? []
  return order.map((key) => disks.find((disk) => disk.key === key)).find((disk) => disk !== undefined) ?? disks[0]
}

function bootDisk(vm: Vm, storages: Storages): Volume | undefined {
  const chosen = bootEntry(vm)
  return chosen === undefined ? undefined : storages.find(vm.node, chosen.volid)
}

function maxDiskBytes(vm: Vm): number {
  const first = bootEntry(vm)
  return first === undefined ? 0 : (parseSize(parseProperties(first.value).named.get('size') ?? '') ?? 0)
}

function macOf(vm: Vm): string {
  const { named } = parseProperties(String(vm.config.get('net0') ?? ''))
  return [...named.values()].find((value) => /^([0-9A-F]{2}:){5}[0-9A-F]{2}$/i.test(value)) ?? ''
}

/** The VM's disks other than the boot disk. */
export function additionalDisks(vm: Vm, storages: Storages): readonly MachineDisk[] {
  const boot = bootDisk(vm, storages)
  return disksOf(vm).flatMap(({ key, volid, value }) => {
    const volume = /^(scsi|virtio|sata|ide)/.test(key) ? storages.find(vm.node, volid) : undefined
    if (volume === undefined || volume === boot) return []
    const serial = decodeURIComponent(parseProperties(value).named.get('serial') ?? '').slice(0, SERIAL_LENGTH)
    return [{ id: `${volid}@${volume.generation}`, sizeGiB: volume.sizeBytes / GIB, serial }]
  })
}

export function machineSpec(vm: Vm, id: string, storages: Storages, nodeSearchDomain?: string): MachineSpec {
  const disk = bootDisk(vm, storages)
  return {
    id,
    generation: disk?.generation ?? 'diskless',
    name: String(vm.config.get('name') ?? `VM${vm.vmid}`),
    cores: cores(vm),
    memoryMiB: memoryMiB(vm),
    diskGiB: (disk?.sizeBytes ?? 0) / GIB,
    additionalDisks: additionalDisks(vm, storages),
    mac: macOf(vm),
    image: disk?.image ?? '',
    cloudInit: cloudInitOf(vm.config, nodeSearchDomain),
  }
}

/** The fields that `GET …/qemu` and `GET …/status/current` share. */
export function summary(vm: Vm, now: number, hostCpus: number): Record<string, unknown> {
  const { config, vmid, running, startedAt } = vm
  const uptime = running && startedAt !== undefined ? Math.floor((now - startedAt) / 1_000) : 0
  const maxmem = memoryMiB(vm) * MIB
  return {
    vmid,
    name: config.get('name') ?? `VM ${vmid}`,
    status: running ? 'running' : 'stopped',
    cpus: config.get('vcpus') ?? Math.min(cores(vm), hostCpus),
    cpu: 0,
    maxmem,
    mem: running ? Math.round(maxmem / 4) : 0,
    maxdisk: maxDiskBytes(vm),
    disk: 0,
    uptime,
    netin: 0,
    netout: 0,
    ...(running && { pid: 40_000 + vmid }),
    ...(isTemplate(vm) && { template: 1 }),
    ...(config.has('lock') && { lock: config.get('lock') }),
    ...(config.has('tags') && { tags: config.get('tags') }),
    ...(config.has('serial0') && { serial: 1 }),
  }
}
