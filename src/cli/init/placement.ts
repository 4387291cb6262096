/** A Proxmox node that has the storage and the bridge of a VM. Unknown figures do not rule it out. */
export interface Candidate {
  readonly name: string
  readonly freeMemoryMiB?: number
  readonly freeDiskGiB?: number
  readonly cpus?: number
}

export interface Demand {
  readonly role: string
  readonly cores: number
  readonly memoryMiB: number
  readonly diskGiB: number
}

export function hasRoom({ freeMemoryMiB, freeDiskGiB, cpus }: Candidate, demand: Demand): boolean {
  return (
    (freeMemoryMiB ?? Infinity) >= demand.memoryMiB &&
    (freeDiskGiB ?? Infinity) >= demand.diskGiB &&
    (cpus ?? Infinity) >= demand.cores
  )
}

/**
 * The node for a new VM, among those with room if there are any. A control plane goes to the node with the fewest, so
 * that one failed node does not cost the quorum. Otherwise `preferred` wins, and then the most free memory.
 * @param controlPlanes - The node of each control plane that the cluster has.
 */
export function chooseNode(
  candidates: readonly Candidate[],
  demand: Demand,
  { preferred, controlPlanes }: { readonly preferred: string; readonly controlPlanes: readonly string[] },
): string {
  const roomy = candidates.filter((candidate) => hasRoom(candidate, demand))
  const peers = ({ name }: Candidate): number =>
    demand.role === 'control-plane' ? controlPlanes.filter((node) => node === name).length : 0
  const [best] = (roomy.length > 0 ? roomy : candidates).toSorted(
    (a, b) =>
      peers(a) - peers(b) ||
      Number(b.name === preferred) - Number(a.name === preferred) ||
      (b.freeMemoryMiB ?? 0) - (a.freeMemoryMiB ?? 0),
  )
  return best?.name ?? preferred
}

/** The candidates after a VM has been placed on one of them. */
export function afterPlacing(candidates: readonly Candidate[], node: string, demand: Demand): readonly Candidate[] {
  return candidates.map((one) =>
    one.name === node
      ? {
          ...one,
          ...(one.freeMemoryMiB !== undefined && { freeMemoryMiB: one.freeMemoryMiB - demand.memoryMiB }),
          ...(one.freeDiskGiB !== undefined && { freeDiskGiB: one.freeDiskGiB - demand.diskGiB }),
        }
      : one,
  )
}
