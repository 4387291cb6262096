import type { ProblemFields } from '../../model/problem.ts'
import type { LeavingMachine, MachineView, PlanContext } from '../context.ts'

/**
 * Machines that would be taken out under one name and come in under another. What marks them as ours names them, their node
 * has the old name, and a VM cannot be made while its id is in use.
 */
export function checkRenames({ machines, leaving }: PlanContext): readonly ProblemFields[] {
  return machines.flatMap((view): readonly ProblemFields[] => {
    const before = leaving.find((one) => isSame(view, one))
    if (before === undefined) return []
    const { machine } = view
    return [
      {
        code: 'plan.machine-renamed',
        what: `"${machine.name}" has the ${machine.kind === 'vm' ? `id ${machine.vmid}` : `address ${machine.address}`} of this cluster's machine "${before.name}", which the file no longer has`,
        where: machine.name,
        remedy: `A machine keeps its name for life: call it "${before.name}" again. Or take "${before.name}" out, merge and apply that, and add "${machine.name}" in a second pull.`,
        retry: 'never',
      },
    ]
  })
}

function isSame({ machine, provider, host }: MachineView, { stray, node, target }: LeavingMachine): boolean {
  if (machine.kind === 'vm') return stray?.vmid === machine.vmid && stray.connection === provider?.connection
  // Another machine may take the address of one that broke; it has a host key of its own.
  if (stray !== undefined) return false
  if (target?.hostKey.from === 'spec') return target.hostKey.key === machine.hostKey
  return host?.kubeadm === 'another' && node?.address === machine.address
}
