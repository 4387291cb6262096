import { getOwn } from '../../base/records.ts'
import type { VmFacts } from '../../model/facts.ts'
import { isMember, type MachineView, type PlanContext } from '../../planning/context.ts'
import type { ProxmoxProvider, VirtualMachine } from '../../spec/cluster-spec.ts'

/** A machine's view with its provider settings and its observed VM. */
export interface VmView extends MachineView<VirtualMachine> {
  readonly provider: ProxmoxProvider
  readonly vm: VmFacts | undefined
}

/** Returns `undefined` for a machine that is not a VM, or that names an unknown provider. */
export function vmView({ spec, facts }: PlanContext, view: MachineView): VmView | undefined {
  const { machine } = view
  if (machine.kind !== 'vm') return undefined
  const provider = getOwn(spec.providers, machine.provider)
  if (provider === undefined) return undefined
  return { ...view, machine, provider, vm: getOwn(facts.machines, machine.name)?.vm }
}

export function vmViews(context: PlanContext): readonly VmView[] {
  return context.machines.flatMap((view) => vmView(context, view) ?? [])
}

/**
 * True if the VM with the spec's ID is the machine, so any other VM with its owner marker is a copy. If that VM is
 * stopped while the machine responds, it is itself the copy.
 */
export function isInPlace(view: VmView): view is VmView & { readonly vm: VmFacts } {
  const { machine, vm, host } = view
  if (vm?.owner !== 'this-cluster' || vm.vmid !== machine.vmid) return false
  return vm.running || host.state !== 'present'
}

/**
 * True for an owned VM that is stopped and has never accepted SSH: its creation was interrupted, or its settings make it
 * unreachable. A VM that accepted SSH once has a recorded host key, and therefore host facts.
 */
export function isPartiallyCreated(view: VmView): boolean {
  const { vm, host } = view
  return vm?.owner === 'this-cluster' && !vm.running && host.state === 'absent' && !isMember(view)
}
