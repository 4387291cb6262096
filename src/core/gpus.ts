import type { Machine } from './spec/cluster-spec.ts'

/** By it NVIDIA's device plugin tells which of its configurations a node takes. */
export const SHARING_LABEL = 'nvidia.com/device-plugin.config'

/** The configuration by which so many pods take turns on one GPU. */
export function sharingName(pods: number): string {
  return `shared-by-${pods}`
}

/** The labels that a machine's node is to have: those of the file, and what its GPUs need. */
export function labelsOf({ labels, gpus }: Machine): Readonly<Record<string, string>> {
  if (gpus?.sharing === undefined) return labels
  return { ...labels, [SHARING_LABEL]: sharingName(gpus.sharing.timeSlicing) }
}

/** Whether the GPU operator installs a machine's driver. */
export function usesOperatorDriver<M extends Machine>(machine: M): machine is M & Required<Pick<M, 'gpus'>> {
  return machine.gpus?.driver === 'operator'
}

/** GPUs that pods may ask a machine for in all; absent when the spec leaves their number open. */
export function allocatableGpus({ gpus }: Machine, sharedByDefault = 1): number | undefined {
  if (gpus === undefined || gpus.count === 'all') return undefined
  return gpus.count * (gpus.sharing?.timeSlicing ?? sharedByDefault)
}
