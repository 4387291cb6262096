import type { FileProblem } from '../../model/problem.ts'
import type { VirtualMachine } from '../cluster-spec.ts'
import { type Check, type Draft, problemAt } from '../draft.ts'
import { EVICTION_MIB, memoryMebibytes, milliCpu } from '../quantity.ts'

/** A kubelet of which nothing is left for pods does not start. What an existing host has is seen on the host. */
export const reserved: Check = (draft) =>
  draft.spec.machines.flatMap((machine) => (machine.kind === 'vm' ? tooMuch(draft, machine) : []))

function tooMuch(draft: Draft, machine: VirtualMachine): readonly FileProblem[] {
  const everywhere = draft.spec.kubernetes.kubelet.systemReserved
  const own = machine.reserved
  const { cpu, memory } = { ...everywhere, ...own }
  const place = (field: 'cpu' | 'memory') =>
    own?.[field] === undefined
      ? ['spec', 'kubernetes', 'kubelet', 'systemReserved', field]
      : [...draft.placeOf(machine), 'reserved', field]
  const problem = (field: 'cpu' | 'memory', what: string): FileProblem =>
    problemAt(draft, place(field), [
      'spec.reserved-too-much',
      `${what}, so nothing is left for pods`,
      'Keep less from pods, or give the machine more.',
    ])
  return [
    ...(cpu !== undefined && (milliCpu(cpu) ?? 0) >= machine.cores * 1_000
      ? [problem('cpu', `"${machine.name}" has ${machine.cores} cores and keeps ${cpu} of them`)]
      : []),
    ...(memory !== undefined && (memoryMebibytes(memory) ?? 0) + EVICTION_MIB >= machine.memoryMiB
      ? [problem('memory', `"${machine.name}" has ${machine.memoryMiB} MiB of memory and keeps ${memory}`)]
      : []),
  ]
}
