import { randomUUID } from 'node:crypto'
import { Problem } from '../../src/core/model/problem.ts'
import type { SshTarget } from '../../src/core/model/steps/host.ts'
import { encryptStream } from '../../src/secrets/age.ts'
import { targetOf } from '../host/ssh-target.ts'
import { caCertHash } from '../cluster/ca-certificate.ts'
import { scriptProblem } from '../host/script-problem.ts'
import type { Lan } from '../clients/lan.ts'
import { archiveEntries, fileDigests } from './archive.ts'
import { MAX_SNAPSHOT_BYTES, mebibytes } from './backup-directory.ts'
import { BACKUP_FORMAT, type BackupManifest, type BackupRecord } from './backup-record.ts'
import { distributionOf } from '../distributions/registry.ts'
import { digestAtEnd } from './snapshot-digest.ts'
import { readTaken } from './snapshot-source.ts'
import { tarStream } from './tar.ts'
import { EXIT } from '../host/exit-status.ts'

/** etcd writes 8 GiB to a slow disk in minutes. */
const SNAPSHOT_TIMEOUT_MS = 10 * 60_000
/** 8 GiB at 100 Mbit/s takes about twelve minutes. */
const DOWNLOAD_TIMEOUT_MS = 20 * 60_000
const REMOVE_TIMEOUT_MS = 60_000
/** Of what a machine says. */
const QUOTED_CHARACTERS = 500
/** Longest that {@link takeBackup} may take. */
export const BACKUP_TIMEOUT_MS = SNAPSHOT_TIMEOUT_MS + DOWNLOAD_TIMEOUT_MS

/** SQLite may have left its log beside the copy. */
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
 * Takes a snapshot of the datastore, verifies it, and keeps it on the runner together with the node's certificates and the
 * cluster's keys, sealed before the first byte is written.
 * @throws Problem `backup.snapshot`, `backup.no-space`, `backup.archive`, and what {@link Lan.remote} throws.
 */
export async function takeBackup(
  lan: Lan,
  { target, mark, recipients, keep, reason }: BackupRequest,
  signal?: AbortSignal,
): Promise<BackupRecord> {
  if (recipients.length === 0) throw new TypeError('a backup is sealed to somebody')
  const stop = signal === undefined ? {} : { signal }
  const takenAt = new Date(lan.clock.now()).toISOString()
  const id = randomUUID()
  const source = distributionOf(lan.spec).backup.snapshotSource(lan.spec)
  const file = `${source.folder}/slipway-${id}.db`
  try {
    const taken = await lan.remote.run(
      target,
      source.take,
      { MARK: mark, NODE: target.machine, ID: id },
      { timeoutMs: SNAPSHOT_TIMEOUT_MS, ...stop },
    )
    if (taken.exit === EXIT.TOO_MANY_FILES)
      throw new Problem({
        code: 'backup.files-too-large',
        what: `backing up ${target.machine}: ${taken.stderr.trim().slice(-QUOTED_CHARACTERS)}`,
        where: target.machine,
        remedy: `Move what does not belong to the cluster out of the folder of ${source.needs}.`,
        retry: 'later',
      })
    if (taken.exit !== 0)
      // Its output holds private keys: of a failure only what programs say of it is quoted.
      throw scriptProblem(
        target.machine,
        `taking a snapshot of ${source.datastore} on ${target.machine}`,
        { ...taken, stdout: '' },
        {
          code: 'backup.snapshot',
          remedy: source.remedy(target.machine),
        },
      )
    const { bytes, sha256, revision, status, kubernetesVersion, node } = readTaken(taken.stdout, target.machine, source)
    if (bytes > MAX_SNAPSHOT_BYTES)
      throw new Problem({
        code: 'backup.too-large',
        what: `the snapshot of ${source.datastore} has ${mebibytes(bytes)}, more than a backup may have (${mebibytes(MAX_SNAPSHOT_BYTES)})`,
        remedy: 'Compact and defragment the datastore, or copy its data by other means.',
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
      controlPlanes: lan.spec.machines
        .filter(({ role }) => role === 'control-plane')
        .map((machine) => targetOf(machine, lan)),
      kubernetesVersion,
      distribution: source.distribution,
      datastore: source.datastore,
      snapshot: { bytes, sha256, revision, ...status },
      files: fileDigests({ node, keystore }),
    }
    const fetched = lan.remote.download(target, file, { timeoutMs: DOWNLOAD_TIMEOUT_MS, maxBytes: bytes, ...stop })
    const snapshot = source.digestAtEnd ? digestAtEnd(fetched, target.machine) : fetched
    await lan.backups.prune(keep, { takenAt })
    const sealed = await encryptStream(tarStream(archiveEntries({ manifest, node, keystore }, snapshot)), recipients)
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
      sealed,
    )
    await lan.backups.prune(keep, record)
    return record
  } finally {
    // A host that is gone keeps nothing; what it has then is removed before its next snapshot.
    await lan.remote.run(target, REMOVE, { FILE: file }, { timeoutMs: REMOVE_TIMEOUT_MS }).catch(() => undefined)
  }
}

/** Which cluster a backup is of: another one may have had the same name. */
export function clusterCaDigest({ keys }: Lan): Pick<BackupRecord, 'authority'> {
  const kubeconfig = keys.kubeconfig()
  return kubeconfig === undefined ? {} : { authority: caCertHash(kubeconfig) }
}
