import { usesOperatorDriver } from '../../gpus.ts'
import type { ProblemFields } from '../../model/problem.ts'
import type { VirtualMachine } from '../../spec/cluster-spec.ts'
import { isPartiallyCreated } from './plan.ts'
import { isInPlace, getOwn, type PlanContext } from '../../planner/context.ts'

/** Key of a Proxmox node in `facts.devices`. */
export function deviceKey(connection: string, node: string): string {
  return `${connection}/${node}`
}

/** Devices that machines are to have passed through, and would not get. */
export function checkPassthrough({ facts, machines }: PlanContext): readonly ProblemFields[] {
  const taken = new Map<string, number>()
  return machines.flatMap((view): readonly ProblemFields[] => {
    const { machine, provider, vmFacts } = view
    if (machine.kind !== 'vm' || provider === undefined) return []
    if (vmFacts !== undefined && isInPlace(view)) {
      const has = vmFacts.passthrough ?? []
      const lacks = without(machine.passthrough, has)
      if (lacks.length === 0) return []
      if (!isPartiallyCreated(view)) return [lacking(machine, has, lacks)]
    }
    const key = deviceKey(provider.connection, machine.node)
    const here = getOwn(facts.devices ?? {}, key)
    // Nobody looked, or the hypervisor did not answer.
    if (here === undefined) return []
    return machine.passthrough.flatMap((name) => {
      const place = `${key} ${name}`
      const before = taken.get(place) ?? 0
      taken.set(place, before + 1)
      return before < (getOwn(here, name) ?? 0) ? [] : [missing(machine, name, getOwn(here, name) !== undefined)]
    })
  })
}

function missing({ name: machine, node }: VirtualMachine, name: string, isThere: boolean): ProblemFields {
  const what = isThere
    ? `all devices that ${node} has under that name are given to others`
    : `the runner is shown no such resource mapping on ${node}`
  return {
    code: 'plan.no-device',
    what: `"${machine}" is to have "${name}" passed through, but ${what}`,
    where: machine,
    remedy: isThere
      ? 'Take it from the machine that has it first, in a pull of its own, or pass another one through.'
      : `Make it under Datacenter → Resource Mappings, with a device of ${node}, and give the runner's user Mapping.Use on /mapping/pci/${name}.`,
    retry: 'later',
  }
}

/** Another kind of machine, and another start of it: what that does to a system that is there, only its owner can tell. */
function lacking({ name, vmid }: VirtualMachine, has: readonly string[], lacks: readonly string[]): ProblemFields {
  const devices = lacks.map((mapping, at) => ` --hostpci${has.length + at} mapping=${mapping},pcie=1`).join('')
  return {
    code: 'plan.passthrough-changed',
    what: `VM ${vmid} of "${name}" is to have ${lacks.join(' and ')} passed through, and has ${has.length === 0 ? 'nothing' : has.join(' and ')}`,
    where: name,
    remedy: `Slipway passes devices through when it makes a VM. Add a machine under another name, or change this one yourself while it is off: qm set ${vmid} --machine q35${devices}`,
    retry: 'later',
  }
}

/** Mappings that the spec could name and does not. A device that somebody gave by its address is nobody else's business. */
export function passthroughNotes({ machines }: PlanContext): readonly string[] {
  return machines.filter(isInPlace).flatMap(({ machine, vmFacts }) => {
    if (machine.kind !== 'vm') return []
    const more = without(vmFacts?.passthrough ?? [], machine.passthrough).filter((name) => !name.includes(':'))
    if (more.length === 0) return []
    return [
      `VM ${machine.vmid} of ${machine.name} keeps ${more.join(' and ')} passed through, which the file does not name; take it out of its hardware in Proxmox if another machine is to have it`,
    ]
  })
}

/** What is left of some names when each of the others has taken one of its kind away. */
function without(names: readonly string[], others: readonly string[]): readonly string[] {
  const left = [...others]
  return names.filter((name) => {
    const at = left.indexOf(name)
    if (at >= 0) left.splice(at, 1)
    return at < 0
  })
}

/** What a VM is made with is known before; what runs on other machines, only when they were looked at. */
export function checkGpuDrivers({ machines }: PlanContext): readonly ProblemFields[] {
  return machines.flatMap(({ machine, host }) => {
    if (!usesOperatorDriver(machine) || host?.os?.id !== 'debian') return []
    return [
      {
        code: 'plan.no-gpu-driver',
        what: `"${machine.name}" runs Debian, and NVIDIA has no driver for the GPU operator there`,
        where: machine.name,
        remedy:
          "Install the driver there yourself (Debian's package nvidia-driver), and write `gpus: { driver: none }`.",
        retry: 'later',
      },
    ]
  })
}
