import { Problem } from '../../src/core/base/problem.ts'
import type { Lan } from '../lan/lan.ts'
import { shellScript } from '../host/shell-script.ts'
import type { BackupContents, RestoreStep } from '../lan/backup.ts'
import { tryScript } from '../host/run-script.ts'

/** Where the snapshot is uploaded. The restore scripts use the same path. */
export const SNAPSHOT_UPLOAD_PATH = '/var/lib/slipway/restore.db'

/** What a restore finds on the machine. */
export type RestoreState =
  /** No control plane. */
  | 'free'
  /** The machine could not be inspected. It may not exist yet, or be powered off. */
  | 'unseen'
  /** An unfinished restore of this backup. */
  | 'begun'
  /** An unfinished restore of another backup. */
  | 'begun-other'
  /** This backup is already restored. */
  | 'done'
  /** A control plane with its own datastore. */
  | 'occupied'

const INSPECT_TIMEOUT_MS = 60_000
const INSPECT = shellScript('backup/scripts/restore-state.sh')

/** Inspects the machine on which a backup would be restored. Read-only. */
export async function restoreState(
  lan: Lan,
  { target }: Pick<RestoreStep, 'target'>,
  contents: BackupContents,
): Promise<RestoreState> {
  const { stdout } = await tryScript(lan, target, INSPECT, {
    timeoutMs: INSPECT_TIMEOUT_MS,
    parameters: { ID: backupId(contents) },
    tolerate: ['ssh.unreachable', 'ssh.host-key-unknown'],
  })
  return REPORTED_STATES.find((state) => state === stdout.trim()) ?? 'unseen'
}

const REPORTED_STATES = ['free', 'begun', 'begun-other', 'done', 'occupied'] as const satisfies readonly RestoreState[]

/** A single-line identifier that is unique to a backup. */
export function backupId({ manifest }: BackupContents): string {
  return `${manifest.takenAt} ${manifest.snapshot.sha256}`
}

/** The error for a restore script that exited with `RESTORE_OCCUPIED`. */
export function occupiedProblem({ target, cluster }: Pick<RestoreStep, 'target' | 'cluster'>): Problem {
  return new Problem({
    code: 'restore.occupied',
    what: `${target.machine} already has a control plane of ${cluster} with its own datastore`,
    where: target.machine,
    remedy: `To overwrite it and lose its data, pass --over ${cluster}.`,
    retry: 'never',
  })
}

/** The restored datastore has one member. Deletes the Nodes of the other control planes, which must join again. */
export async function removeLostControlPlanes(lan: Lan, first: string): Promise<void> {
  const kube = await lan.kube()
  for (const { metadata } of await kube.list('v1', 'Node'))
    if (metadata.name !== first && 'node-role.kubernetes.io/control-plane' in (metadata.labels ?? {}))
      await kube.delete({ apiVersion: 'v1', kind: 'Node', name: metadata.name })
}
