import type { Step } from '../../src/core/model/step.ts'
import type { BackupManifest } from '../state/backup-record.ts'

/** How to snapshot a cluster's datastore on one of its control planes. */
export interface SnapshotSource {
  readonly distribution: BackupManifest['distribution']
  readonly datastore: 'etcd' | 'sqlite'
  /** The directory on the node where the script leaves the snapshot, as `slipway-ID.db`. */
  readonly directory: string
  /**
   * Takes the snapshot and prints `name=value` lines (`bytes`, `sha256`, `kubernetes`, and `status` or `revision`),
   * then `FILES_BEGIN`, then `path base64` for each small file. Expects MARK, NODE and ID.
   */
  readonly script: string
  /** A file on the node without which the backup cannot be restored. */
  readonly requiredFile: string
  /** True if the snapshot ends with its own SHA-256, as etcd's client writes it. */
  readonly digestAtEnd: boolean
  /** The remedy if the script fails. */
  remedy(machine: string): string
  /** The remedy if the script succeeds but its output is incomplete. */
  incompleteRemedy(machine: string): string
}

/** Everything in a backup except the snapshot. */
export interface BackupContents {
  readonly manifest: BackupManifest
  /** Path on the node → content. */
  readonly node: ReadonlyMap<string, Uint8Array>
  /** Name in the keystore → content. */
  readonly keystore: ReadonlyMap<string, Uint8Array>
}

/** The step that would initialize a new cluster on the machine. A restore uses its configuration. */
export type RestoreStep = Step<'init-control-plane' | 'init-k3s'>

export interface RestoreRequest<S extends RestoreStep = RestoreStep> {
  readonly step: S
  readonly contents: BackupContents
  readonly snapshot: AsyncIterable<Uint8Array>
  /** The user agreed to overwrite an existing control plane. */
  readonly over: boolean
  readonly progress: (text: string) => void
  readonly signal: AbortSignal
}
