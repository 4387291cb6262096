import { mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Guest } from './guest.ts'
import { openContainer } from './container.ts'
import type { DiskImage } from './disk-image.ts'
import type { LabNetwork } from './network.ts'
import { runCommand } from './command.ts'
import { buildSeed } from './seed.ts'
import { openVirtualMachine, type VirtualMachine } from './virtual-machine.ts'

const PREFIX = 24

/** VM hardware: kubeadm's minimum, with a sparse disk. */
const HARDWARE = { cores: 2, memoryMiB: 2_048, diskGiB: 20 } as const

interface AnyMachineOptions {
  readonly name: string
  /** Host number in the network, 2 to 250. */
  readonly number: number
  readonly network: LabNetwork
  /** Directory for the machine's writes; removed with the machine. */
  readonly folder: string
  /** `http://…/debian`, reachable from the machine. */
  readonly debian: string
  /** OpenSSH public keys for the user `admin`, who has passwordless sudo. */
  readonly authorizedKeys: readonly string[]
}

/** Give a root file system for a container, or a disk image for a virtual machine. */
export type MachineOptions = AnyMachineOptions & ({ readonly root: string } | { readonly image: DiskImage })

/** A Debian machine with systemd, OpenSSH and cloud-init, like a manually installed host. */
export interface Machine extends Guest {
  readonly user: string
  /** `ssh-ed25519 …`. cloud-init installs it, so it is known before the first boot. */
  readonly hostKey: string
}

/** Creates and starts a machine. */
export async function openMachine(options: MachineOptions): Promise<Machine> {
  const { name, number, network, folder, authorizedKeys } = options
  mkdirSync(folder, { recursive: true })
  const keyFile = join(folder, 'host-key')
  await runCommand('ssh-keygen', '-q', '-t', 'ed25519', '-N', '', '-C', '', '-f', keyFile)
  const hostKey = {
    privateKey: readFileSync(keyFile, 'utf8'),
    publicKey: readFileSync(`${keyFile}.pub`, 'utf8').trim(),
  }
  const mac = `02:1a:b0:00:00:${number.toString(16).padStart(2, '0')}`
  const seed = buildSeed({
    hostname: `${name}-fresh`,
    user: 'admin',
    authorizedKeys,
    mac,
    address: network.address(number),
    prefix: PREFIX,
    gateway: network.gateway,
    nameservers: [network.gateway],
    upgradePackages: false,
    hostKey,
  })
  const computer = await ('root' in options
    ? openContainer({ ...options, mac, seed })
    : openVirtualMachine({ ...options, ...HARDWARE, mac, seed }))
  network.names.set(`${name}.lab`, computer.address)
  computer.powerOn()
  return Object.assign(computer, { user: 'admin', hostKey: hostKey.publicKey })
}

/** True for a virtual machine, which has its own kernel and supports snapshots. */
export const isVirtual = <T extends Guest>(one: T): one is T & VirtualMachine => 'save' in one
