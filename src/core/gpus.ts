import type { Machine } from './spec/cluster-spec.ts'

/** The node label that selects a configuration of NVIDIA's device plugin. */
export const SHARING_LABEL = 'nvidia.com/device-plugin.config'

/** The name of the configuration that time-slices one GPU between this many pods. */
export function sharingName(pods: number): string {
  return `shared-by-${pods}`
}

/** A node's desired labels: those in the spec, and the one for GPU sharing. */
export function labelsOf({ labels, gpus }: Machine): Readonly<Record<string, string>> {
  if (gpus?.sharing === undefined) return labels
  return { ...labels, [SHARING_LABEL]: sharingName(gpus.sharing.timeSlicing) }
}

/** Whether the GPU operator installs a machine's driver. */
export function usesOperatorDriver<M extends Machine>(machine: M): machine is M & Required<Pick<M, 'gpus'>> {
  return machine.gpus?.driver === 'operator'
}

/** The expected allocatable GPUs, counting time slices. `undefined` if the spec gives no GPU count. */
export function allocatableGpus({ gpus }: Machine, sharedByDefault = 1): number | undefined {
  if (gpus === undefined || gpus.count === 'all') return undefined
  return gpus.count * (gpus.sharing?.timeSlicing ?? sharedByDefault)
}
