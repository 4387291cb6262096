import { join } from 'node:path'
import type { Guest } from '../../lab/guest.ts'
import { openContainer } from '../../lab/container.ts'
import type { LabNetwork } from '../../lab/network.ts'
import { rootFilesystem } from '../../lab/root-filesystem.ts'
import type { Machines, MachineSpec } from '../machine.ts'
import { labRelease, labSeed } from './lab-seed.ts'

export interface NspawnMachinesOptions {
  readonly network: LabNetwork
  /** The lab's cache directory, which holds the root file systems. */
  readonly cacheDir: string
  /** Directory for the machines' disks. */
  readonly folder: string
  /** `http://…/debian`, reachable from the machines. */
  readonly debian: string
}

export interface NspawnMachines extends Machines, AsyncDisposable {
  /** Returns a machine that has been started at least once. */
  container(name: string): Guest
}

interface Made {
  readonly spec: MachineSpec
  readonly container: Guest
}

/** A back end of real Debian containers from the lab, seeded with the cloud-init values set through the API. */
export function nspawnMachines(options: NspawnMachinesOptions): NspawnMachines {
  const { network } = options
  const machines = new Map<string, Made>()

  async function make(spec: MachineSpec): Promise<Guest> {
    const { name, mac } = spec
    const { number, seed } = labSeed(spec, network)
    const folder = join(options.folder, spec.generation)
    const { cacheDir, debian } = options
    const root = await rootFilesystem(cacheDir, labRelease(spec))
    return openContainer({ name, number, network, mac, root, folder, seed, debian })
  }

  const destroy = async (id: string): Promise<void> => {
    const made = machines.get(id)
    machines.delete(id)
    await made?.container[Symbol.asyncDispose]()
  }
  return {
    async powerOn(spec) {
      let made = machines.get(spec.id)
      if (made !== undefined && made.spec.generation !== spec.generation) {
        await destroy(spec.id)
        made = undefined
      }
      made ??= { spec, container: await make(spec) }
      machines.set(spec.id, made)
      made.container.powerOn()
    },
    async powerOff(id, how) {
      const container = machines.get(id)?.container
      await (how === 'shutdown' ? container?.shutDown() : container?.cutPower())
    },
    destroy,
    interfaces: async (id) => await machines.get(id)?.container.interfaces(),
    container(name) {
      const made = [...machines.values()].find(({ spec }) => spec.name === name)
      if (made === undefined) throw new Error(`there is no machine ${name}`)
      return made.container
    },
    async [Symbol.asyncDispose]() {
      await Promise.all([...machines.keys()].map(destroy))
    },
  }
}
