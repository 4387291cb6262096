import { usesOperatorDriver } from '../../settings/gpus.ts'
import { mirrored } from '../../settings/mirror.ts'
import type { ProblemFields } from '../../base/problem.ts'
import type { StepId } from '../../model/step.ts'
import { isMember, type MachineView, type PlanContext } from '../../planning/context.ts'
import type { PlanDraft } from '../../planning/draft.ts'
import { branchNumber, hasDesiredDriver } from './driver-branch.ts'
import { driverProblem } from './driver-problems.ts'
import { isInThisCluster } from '../../model/membership.ts'
import { apiOutage } from '../../model/facts/observations.ts'
import { ifPresent } from '../../base/observed.ts'

const CUDA_REPOSITORIES = 'https://developer.download.nvidia.com/compute/cuda/repos'

/** True if the machine lacks the driver that Slipway should install, or has not been checked. An unreachable member is skipped. */
export function needsGpuDriver(view: MachineView): boolean {
  const { machine, host, skipped } = view
  if (machine.gpus?.driver !== 'host' || skipped || (isMember(view) && host.state !== 'present')) return false
  const gpu = ifPresent(host)?.gpu
  return gpu === undefined || !hasDesiredDriver(gpu, machine.gpus.driverBranch)
}

/** Finds what would make an installation fail, before any node is drained. */
export function checkHostDrivers({ machines }: PlanContext): readonly ProblemFields[] {
  return machines.flatMap(({ machine: { name, gpus }, host, skipped }) => {
    const { os, gpu } = ifPresent(host) ?? {}
    if (gpus?.driver !== 'host' || skipped || gpu === undefined || os === undefined) return []
    return driverProblem(name, os, gpu, gpus.driverBranch) ?? []
  })
}

/**
 * Warns of hosts on which the GPU operator's driver would not load. These are no errors, because `values` may select a
 * signed driver, and a running cluster must stay able to change.
 */
export function operatorDriverNotes({ machines }: PlanContext): readonly string[] {
  return machines.flatMap(({ machine, host }) => {
    const gpu = ifPresent(host)?.gpu
    if (!usesOperatorDriver(machine) || gpu === undefined || gpu.driver !== undefined) return []
    const notes: string[] = []
    // An enrolled DKMS key does not help, because the operator builds its module in a container.
    if (gpu.secureBoot !== undefined)
      notes.push(
        `${machine.name} has Secure Boot enabled, so its kernel rejects the driver that the GPU operator builds. Disable Secure Boot, or set \`driver: host\``,
      )
    // NVIDIA's k8s-driver-manager unloads nouveau, which fails while it is in use.
    if (gpu.nouveau === 'desktop')
      notes.push(
        `${machine.name} runs a desktop on the nouveau driver, so the GPU operator cannot load its own. Install your distribution's desktop NVIDIA driver, or disable the desktop`,
      )
    return notes
  })
}

/** New machines get their driver before they join, while a reboot affects no pods. */
export function planInitialGpuDrivers(context: PlanContext, draft: PlanDraft): void {
  if (apiOutage(context.facts) !== undefined) return
  for (const view of context.machines) {
    const isNew = !isMember(view) && !isInThisCluster(ifPresent(view.host))
    if (isNew && needsGpuDriver(view)) planGpuDriver(context, draft, view, [])
  }
}

/** A branch that no repository offers must stop the run before it takes a node out of service. */
export function planDriverSearch({ spec }: PlanContext, draft: PlanDraft, view: MachineView): readonly StepId[] {
  const { machine, target, mark } = view
  if (machine.gpus === undefined || !needsGpuDriver(view)) return []
  const id = `find-gpu-driver/${machine.name}`
  draft.add({
    id,
    step: {
      kind: 'find-gpu-driver',
      target,
      mark,
      branch: machine.gpus.driverBranch,
      cudaRepositories: mirrored(CUDA_REPOSITORIES, spec.mirrors.packages),
    },
    machine: machine.name,
    impact: 'nothing',
    summary: 'its repositories are checked for the driver',
  })
  return [id]
}

/** @param after - Steps to wait for, in addition to the machine's previous step. */
export function planGpuDriver(
  { spec }: PlanContext,
  draft: PlanDraft,
  view: MachineView,
  after: readonly StepId[],
): void {
  const { machine, target, mark } = view
  if (machine.gpus === undefined) return
  const branch = machine.gpus.driverBranch
  draft.add({
    id: `install-gpu-driver/${machine.name}`,
    step: {
      kind: 'install-gpu-driver',
      target,
      mark,
      branch,
      cudaRepositories: mirrored(CUDA_REPOSITORIES, spec.mirrors.packages),
      ...(view.unverified ? { onlyNew: true } : {}),
    },
    after,
    machine: machine.name,
    impact: isMember(view) || view.presence === 'preexisting' ? 'reboot' : 'nothing',
    summary: describeDriverChange(view, branch),
    uses: machine.role === 'control-plane' ? [`etcd:${spec.name}`] : [],
  })
}

function describeDriverChange({ host }: MachineView, branch: string): string {
  const gpu = ifPresent(host)?.gpu
  if (gpu?.driver !== undefined) return `NVIDIA driver ${gpu.driver} → ${branch}`
  const named = branchNumber(branch) ?? gpu?.managedBranch
  const driver = named === undefined ? `NVIDIA driver (${branch} branch for the GPU)` : `NVIDIA driver ${named}`
  if (gpu === undefined) return `${driver} installed, unless it already works`
  if (gpu.managedBranch !== undefined) return `${driver} reinstalled, because nvidia-smi fails`
  return `${driver} installed${gpu.nouveau === undefined ? '' : ', nouveau disabled'}`
}
