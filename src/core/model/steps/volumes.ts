import { defineStep } from './definition.ts'
import type { SshTarget } from './host.ts'

/** A node that holds a volume's directory, or is about to. */
export interface VolumeHost {
  readonly node: string
  readonly target: SshTarget
  readonly mark: string
}

/** Steps that protect and move persistent volumes. */
export const volumeSteps = {
  /**
   * Records the settings of `storage` in the cluster and applies them to the bound volumes. A longer period also
   * reaches released volumes, and a shorter one does not. The step deletes no data, and allowing it does not allow the runner to purge.
   */
  'set-volume-retention': defineStep<{
    readonly cluster: string
    /** Absent to turn retention off. */
    readonly retention?: { readonly days: number; readonly exemptClasses: readonly string[] }
    /** The plan lists this step as destructive. Without this field, the step refuses to protect less than before. */
    readonly weakens?: true
  }>({
    label: ['setting volume retention', 'volume retention set'],
    seconds: 2,
    role: 'configure',
  }),
  /**
   * Moves a local volume to another node. It cordons the source, evicts the volume's pods, copies the directory over SSH,
   * compares checksums, and creates the PersistentVolume again for the new node. The claim stays. So does the source's
   * directory, and the source stays cordoned.
   */
  'move-volume': defineStep<{
    readonly cluster: string
    /** The name of the PersistentVolume. */
    readonly volume: string
    readonly claim?: string
    readonly from: VolumeHost
    readonly to: VolumeHost
    /** Delete a pod gracefully if a PodDisruptionBudget refuses its eviction. */
    readonly deletesPods?: true
    /** How long to wait for the pods to stop. */
    readonly timeoutSeconds: number
  }>({
    label: ['moving the volume', 'volume moved'],
    seconds: 60,
    role: 'configure',
  }),
}
