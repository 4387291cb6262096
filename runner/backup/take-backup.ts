import { randomUUID } from 'node:crypto'
import { Problem } from '../../src/core/base/problem.ts'
import type { SshTarget } from '../../src/core/model/steps/host.ts'
import { encryptStream } from '../../src/secrets/age.ts'
import { targetOf } from '../host/ssh-target.ts'
import { caCertHash } from '../cluster/ca-certificate.ts'
import { allControlPlanes } from '../lan/control-planes.ts'
import type { Lan } from '../lan/lan.ts'
import { archiveEntries, fileDigests } from './archive.ts'
import { MAX_SNAPSHOT_BYTES, mebibytes } from '../state/backup-directory.ts'
import { BACKUP_FORMAT, type BackupManifest, type BackupRecord } from '../state/backup-record.ts'
import { digestAtEnd } from './snapshot-digest.ts'
import { parseSnapshotOutput } from './snapshot-source.ts'
import { tarStream } from './tar.ts'
import { EXIT } from '../host/exit-status.ts'
import { runScript, tryScript } from '../host/run-script.ts'

/** Writing 8 GiB to a slow disk takes minutes. */
const SNAPSHOT_TIMEOUT_MS = 10 * 60_000
/** 8 GiB at 100 Mbit/s takes about twelve minutes. */
const DOWNLOAD_TIMEOUT_MS = 20 * 60_000
const REMOVE_TIMEOUT_MS = 60_000
/** The limit for host output quoted in an error. */
const QUOTED_CHARACTERS = 500
/** The longest that {@link takeBackup} can take. */
export const BACKUP_TIMEOUT_MS = SNAPSHOT_TIMEOUT_MS + DOWNLOAD_TIMEOUT_MS

/** SQLite may leave its write-ahead log next to the copy. */
const REMOVE = 'rm -f "$FILE" "$FILE-wal" "$FILE-shm"'

export interface BackupRequest {
  /** A control plane. */
  readonly target: SshTarget
  readonly mark: string
  readonly recipients: readonly string[]
  readonly keep: number
  readonly reason: string
}

/**
 * Takes and verifies a datastore snapshot, and stores it on the runner with the node's certificates and the cluster's
 * keys. Nothing is written to the runner's disk unencrypted.
 * @throws Problem `backup.snapshot`, `backup.no-space`, `backup.archive`, and errors from {@link Lan.remote}.
 */
export async function takeBackup(
  lan: Lan,
  { target, mark, recipients, keep, reason }: BackupRequest,
  signal?: AbortSignal,
): Promise<BackupRecord> {
  if (recipients.length === 0) throw new TypeError('a backup needs at least one recipient')
  const stop = signal === undefined ? {} : { signal }
  const takenAt = new Date(lan.clock.now()).toISOString()
  const id = randomUUID()
  const source = lan.distribution.backup.snapshotSource(lan.spec)
  const file = `${source.directory}/slipway-${id}.db`
  try {
    const output = await runScript(lan, target, source.script, {
      timeoutMs: SNAPSHOT_TIMEOUT_MS,
      signal,
      parameters: { MARK: mark, NODE: target.machine, ID: id },
      failure: {
        operation: `taking a snapshot of ${source.datastore} on ${target.machine}`,
        code: 'backup.snapshot',
        remedy: source.remedy(target.machine),
      },
      exits: {
        [EXIT.TOO_MANY_FILES]: ({ stderr }) =>
          new Problem({
            code: 'backup.files-too-large',
            what: `backing up ${target.machine}: ${stderr.trim().slice(-QUOTED_CHARACTERS)}`,
            where: target.machine,
            remedy: `Move files that do not belong to the cluster out of the directory that contains ${source.requiredFile}.`,
            retry: 'later',
          }),
      },
      // stdout contains private keys, so only stderr is quoted.
      quotable: () => '',
    })
    const { bytes, sha256, revision, status, kubernetesVersion, node } = parseSnapshotOutput(
      output,
      target.machine,
      source,
    )
    if (bytes > MAX_SNAPSHOT_BYTES)
      throw new Problem({
        code: 'backup.too-large',
        what: `the ${source.datastore} snapshot is ${mebibytes(bytes)}, above the backup limit of ${mebibytes(MAX_SNAPSHOT_BYTES)}`,
        remedy: 'Compact and defragment the datastore, or back it up with another tool.',
        retry: 'never',
      })
    const keystore = lan.backups.keys()
    const manifest: BackupManifest = {
      format: BACKUP_FORMAT,
      cluster: lan.spec.name,
      repository: lan.repository,
      repositoryUrl: lan.spec.repository.sshUrl,
      takenAt,
      reason,
      node: target.machine,
      address: target.address,
      controlPlanes: allControlPlanes(lan).map((machine) => targetOf(machine, lan)),
      kubernetesVersion,
      distribution: source.distribution,
      datastore: source.datastore,
      snapshot: { bytes, sha256, revision, ...status },
      files: fileDigests({ node, keystore }),
    }
    const fetched = lan.remote.download(target, file, { timeoutMs: DOWNLOAD_TIMEOUT_MS, maxBytes: bytes, ...stop })
    const snapshot = source.digestAtEnd ? digestAtEnd(fetched, target.machine) : fetched
    await lan.backups.prune(keep, { takenAt })
    const encrypted = await encryptStream(tarStream(archiveEntries({ manifest, node, keystore }, snapshot)), recipients)
    const record = await lan.backups.write(
      {
        cluster: lan.spec.name,
        takenAt,
        reason,
        node: target.machine,
        kubernetesVersion,
        revision,
        snapshotBytes: bytes,
        recipients: [...recipients],
        ...clusterCaDigest(lan),
      },
      encrypted,
    )
    await lan.backups.prune(keep, record)
    return record
  } finally {
    // If the host is unreachable, its next snapshot removes the leftover file.
    await tryScript(lan, target, REMOVE, { timeoutMs: REMOVE_TIMEOUT_MS, parameters: { FILE: file }, tolerate: 'all' })
  }
}

/** Identifies the cluster by its CA, because an earlier cluster may have had the same name. */
export function clusterCaDigest({ keys }: Lan): Pick<BackupRecord, 'authority'> {
  const kubeconfig = keys.kubeconfig()
  return kubeconfig === undefined ? {} : { authority: caCertHash(kubeconfig) }
}
