import { join } from 'node:path'
import type { DiskImage } from '../../lab/disk-image.ts'
import type { LabNetwork } from '../../lab/network.ts'
import { openVirtualMachine, type VirtualMachine } from '../../lab/virtual-machine.ts'
import type { Machines, MachineSpec } from '../machine.ts'
import { labRelease, labSeed } from './lab-seed.ts'

export interface QemuMachinesOptions {
  readonly network: LabNetwork
  /** Debian 12 with a kernel. */
  readonly image: DiskImage
  /** Directory for the machines' disks. */
  readonly folder: string
  /** `http://…/debian`, reachable from the machines. */
  readonly debian: string
}

export interface QemuMachines extends Machines, AsyncDisposable {
  /** Returns a machine that has been started at least once. */
  machine(name: string): VirtualMachine
}

interface Made {
  readonly spec: MachineSpec
  readonly machine: VirtualMachine
}

/**
 * A back end of real QEMU virtual machines, with the hardware and cloud-init values set through the API. As on a real
 * node, the cloud-init drive is regenerated at every start.
 */
export function qemuMachines(options: QemuMachinesOptions): QemuMachines {
  const { network, image, debian } = options
  const machines = new Map<string, Made>()

  async function make(spec: MachineSpec): Promise<VirtualMachine> {
    const { name, mac } = spec
    labRelease(spec, ['12'])
    const { number, seed } = labSeed(spec, network)
    const folder = join(options.folder, spec.generation)
    return openVirtualMachine({ name, number, network, mac, image, folder, debian, ...sizes(spec), seed })
  }

  const destroy = async (id: string): Promise<void> => {
    const made = machines.get(id)
    machines.delete(id)
    await made?.machine[Symbol.asyncDispose]()
  }
  return {
    async powerOn(spec) {
      const earlier = machines.get(spec.id)
      const isSame = earlier?.spec.generation === spec.generation
      if (isSame && earlier.machine.isOn) return
      if (!isSame) await destroy(spec.id)
      const machine = isSame ? earlier.machine : await make(spec)
      machines.set(spec.id, { spec, machine })
      if (isSame) await machine.reconfigure({ ...sizes(spec), seed: labSeed(spec, network).seed })
      machine.powerOn()
    },
    async powerOff(id, how) {
      const machine = machines.get(id)?.machine
      await (how === 'shutdown' ? machine?.shutDown() : machine?.cutPower())
    },
    reset: async (id) => await machines.get(id)?.machine.reset(),
    destroy,
    interfaces: async (id) => await machines.get(id)?.machine.interfaces(),
    agent: async (id, command) => await machines.get(id)?.machine.agent(command),
    machine(name) {
      const made = [...machines.values()].find(({ spec }) => spec.name === name)
      if (made === undefined) throw new Error(`there is no machine ${name}`)
      return made.machine
    },
    async [Symbol.asyncDispose]() {
      await Promise.all([...machines.keys()].map(destroy))
    },
  }
}

const sizes = ({ cores, memoryMiB, diskGiB }: MachineSpec) => ({ cores, memoryMiB, diskGiB })
