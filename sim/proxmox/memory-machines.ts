import type { SimClock } from '../clock.ts'
import type { GuestInterface, Machines, MachineSpec } from '../machine.ts'

/** Time from power-on until the guest agent responds, for a cloud image on a small host. */
const BOOT_MS = 12_000

/** A back end that only tracks power state, and reports a machine's address if its image has a guest agent. */
export function memoryMachines(clock: SimClock, hasAgent: (image: string) => boolean = () => false): Machines {
  const on = new Map<string, { readonly spec: MachineSpec; readonly agentAt: number }>()
  const answering = (id: string): MachineSpec | undefined => {
    const machine = on.get(id)
    const hasIt = machine !== undefined && clock.now() >= machine.agentAt && hasAgent(machine.spec.image)
    return hasIt ? machine.spec : undefined
  }
  return {
    powerOn: async (machine) => {
      if (!on.has(machine.id)) on.set(machine.id, { spec: machine, agentAt: clock.now() + BOOT_MS })
    },
    powerOff: async (id) => void on.delete(id),
    destroy: async (id) => void on.delete(id),
    interfaces: async (id) => {
      const spec = answering(id)
      return spec === undefined ? undefined : interfacesOf(spec)
    },
    agent: async (id, command) => {
      const spec = answering(id)
      return spec === undefined ? undefined : { answer: answerOf(spec, command) }
    },
  }
}

function interfacesOf({ mac, cloudInit }: MachineSpec): readonly GuestInterface[] {
  const [address, prefix] = cloudInit.address?.split('/') ?? []
  const own = address === undefined ? [] : [{ address, prefix: Number(prefix), family: 'ipv4' as const }]
  return [
    { name: 'lo', mac: '00:00:00:00:00:00', addresses: [{ address: '127.0.0.1', prefix: 8, family: 'ipv4' }] },
    { name: 'eth0', mac, addresses: own },
  ]
}

/** @see https://www.qemu.org/docs/master/interop/qemu-ga-ref.html */
function answerOf({ name, image }: MachineSpec, command: string): unknown {
  switch (command) {
    case 'guest-ping':
      return {}
    case 'guest-get-host-name':
      return { 'host-name': name }
    case 'guest-get-osinfo':
      return { id: /^[a-z]+/.exec(image)?.[0] ?? 'linux' }
    default:
      throw new Error(`The command ${command} has not been found`)
  }
}
