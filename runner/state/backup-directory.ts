import { createHash } from 'node:crypto'
import { createReadStream, readFileSync, statSync } from 'node:fs'
import { mkdir, open, rename, rm, statfs } from 'node:fs/promises'
import { join } from 'node:path'
import { Problem } from '../../src/core/base/problem.ts'
import { IMPORT_RECORD } from './import-record.ts'
import type { Keystore } from './keystore.ts'
import { clusterDirectory } from './file-keys.ts'
import { BackupRecord } from './backup-record.ts'
import { isDetached } from './detachment.ts'
import { isPresent, namesIn } from './presence.ts'

/** etcd's recommended maximum database size is 8 GiB. Larger snapshots are rejected. */
export const MAX_SNAPSHOT_BYTES = 8 * 2 ** 30 - 1
/**
 * The limit for all backups of one cluster. Older ones are pruned to fit, whatever `keep` says; the newest always
 * stays.
 */
const MAX_DIRECTORY_BYTES = 32 * 2 ** 30
/** Disk space reserved for the runner's journal and Git mirrors. */
const SPARE_BYTES = 512 * 2 ** 20
/** A temporary file older than this is abandoned. It is four times the backup timeout. */
const ABANDONED_MS = 2 * 3_600_000
/** The keystore holds keys, fingerprints and digests. Larger files are not backed up. */
const MAX_KEY_BYTES = 256 * 1024

/** The encrypted backups of one cluster on the runner's disk. */
export interface BackupDirectory {
  readonly directory: string
  /**
   * Complete backups, newest first. Those dated after `now` (epoch milliseconds), by a clock that was ahead, come last.
   */
  list(now?: number): readonly BackupRecord[]
  /** The newest backup not dated after `now`. A future date would otherwise suppress scheduled backups until then. */
  newest(now: number): BackupRecord | undefined
  path(record: BackupRecord): string
  /**
   * Stores an encrypted backup atomically.
   * @throws Problem `backup.no-space`
   */
  write(
    record: Omit<BackupRecord, 'file' | 'bytes' | 'sha256'>,
    encrypted: AsyncIterable<Uint8Array>,
  ): Promise<BackupRecord>
  /** Records that a bucket has a copy. Does nothing if the backup was pruned in the meantime. */
  markCopied(record: BackupRecord, where: string): void
  /**
   * Deletes all but the newest `keep` backups, any beyond the size limit, and abandoned temporary files.
   * `taken` always stays, whatever its date. So does a file whose record is missing or from another release, because
   * the user can still decrypt it. The newest backup of each earlier cluster with this name also stays, because a
   * replacement may have been created before anyone noticed that data was missing.
   * @param taken - The new backup, or only its timestamp to make room before it is written. Until the new backup exists
   *   and its cluster is known, `keep` backups of every cluster stay.
   */
  prune(keep: number, taken: BackupRecord | Pick<BackupRecord, 'takenAt'>): Promise<void>
  /** The keys that a restored cluster needs, by their name in the keystore. */
  keys(): ReadonlyMap<string, Uint8Array>
}

/** Stores backups in the keystore, under `clusters/<repository>/<cluster>/backups/`. */
export function fileBackups(keys: Keystore, repository: string, cluster: string): BackupDirectory {
  const home = clusterDirectory(repository, cluster)
  const directory = keys.path(`${home}/backups`)
  const names = (): readonly string[] => namesIn(directory)
  const list = (now = Number.POSITIVE_INFINITY): readonly BackupRecord[] => {
    const isAhead = ({ takenAt }: BackupRecord): number => (Date.parse(takenAt) > now ? 1 : 0)
    return names()
      .filter((name) => name.endsWith('.json'))
      .flatMap((name) => {
        const parsed = BackupRecord.safeParse(readJson(join(directory, name)))
        if (!parsed.success || recordName(parsed.data) !== name) return []
        const encrypted = statSync(join(directory, parsed.data.file), { throwIfNoEntry: false })
        return encrypted?.size === parsed.data.bytes ? [parsed.data] : []
      })
      .sort((a, b) => isAhead(a) - isAhead(b) || (a.takenAt < b.takenAt ? 1 : -1))
  }
  return {
    directory,
    list,
    newest: (now) => list(now).find(({ takenAt }) => Date.parse(takenAt) <= now),
    path: ({ file }) => join(directory, file),
    async write(metadata, encrypted) {
      await mkdir(directory, { recursive: true, mode: 0o700 })
      await assertFreeSpace(directory, metadata.snapshotBytes)
      const file = `${metadata.cluster}-${metadata.takenAt.replaceAll(/[-:.]/g, '')}.tar.age`
      const staged = join(directory, `${file}.new`)
      const hash = createHash('sha256')
      let bytes = 0
      const handle = await open(staged, 'wx', 0o600)
      try {
        for await (const part of encrypted) {
          hash.update(part)
          bytes += part.length
          // Unlike `write`, `appendFile` continues until the whole chunk is written.
          await handle.appendFile(part)
        }
        await handle.sync()
      } catch (error) {
        await rm(staged, { force: true })
        throw error
      } finally {
        await handle.close()
      }
      await rename(staged, join(directory, file))
      const record = { ...metadata, file, bytes, sha256: hash.digest('hex') }
      // A backup counts only once its record exists, so the record comes last. Writing it also syncs the directory.
      keys.write(`${home}/backups/${recordName(record)}`, `${JSON.stringify(record)}\n`)
      return record
    },
    markCopied(record, where) {
      // Another process may have pruned it during the upload.
      if (!isPresent(join(directory, recordName(record)))) return
      keys.write(`${home}/backups/${recordName(record)}`, `${JSON.stringify({ ...record, copiedTo: where })}\n`)
    },
    async prune(keep, taken) {
      const written = 'file' in taken ? taken : undefined
      const currentCa = written?.authority
      const others = list(Date.parse(taken.takenAt)).filter(({ file }) => file !== written?.file)
      let total = written?.bytes ?? 0
      const counts = new Map([[currentCa, written === undefined ? 0 : 1]])
      const expired = others.filter(({ bytes, authority = currentCa }) => {
        total += bytes
        const count = (counts.get(authority) ?? 0) + 1
        counts.set(authority, count)
        return count > (currentCa === undefined || authority === currentCa ? keep : 1) || total > MAX_DIRECTORY_BYTES
      })
      for (const record of expired) {
        keys.remove(`${home}/backups/${recordName(record)}`)
        await rm(join(directory, record.file), { force: true })
      }
      for (const name of names().filter((found) => found.endsWith('.new'))) {
        const { mtimeMs } = statSync(join(directory, name), { throwIfNoEntry: false }) ?? {}
        if (mtimeMs === undefined || Date.now() - mtimeMs < ABANDONED_MS) continue
        await rm(join(directory, name), { force: true })
      }
    },
    keys() {
      const found = new Map<string, Uint8Array>()
      const put = (name: string): void => {
        const file = keys.path(name)
        const stat = statSync(file, { throwIfNoEntry: false })
        if (stat?.isFile() === true && stat.size <= MAX_KEY_BYTES) found.set(name, readFileSync(file))
      }
      for (const name of CLUSTER_FILES) put(`${home}/${name}`)
      for (const name of namesIn(keys.path(`${home}/host-keys`))) put(`${home}/host-keys/${name}`)
      for (const name of SITE_FILES) put(name)
      return found
    },
  }
}

/** The files to back up from a cluster's directory. Locks, runs and the bootstrap token are useless after a restore. */
export const CLUSTER_FILES = [
  'deploy-key',
  'deploy-key.pub',
  // During a rotation, the repository may already be encrypted to the next key.
  'deploy-key.next',
  'deploy-key.next.pub',
  'deploy-key.old',
  'deploy-key.old.pub',
  'registered-key',
  'age-key',
  'age-key.next',
  'age-key.old',
  'kubeconfig',
  // K3s encrypts the CAs in its datastore with this token.
  'k3s-token',
  'artifacts.json',
  'known_hosts',
  'applied-commit',
] as const
/** The SSH key pair with which the runner logs in to machines. */
export const SITE_FILES = ['site/key', 'site/key.pub'] as const

/** Paths of the records that `list` leaves out because they are unreadable or invalid. Pruning never touches them. */
export function invalidRecords({ directory }: Pick<BackupDirectory, 'directory'>): readonly string[] {
  return namesIn(directory)
    .filter((name) => name.endsWith('.json'))
    .map((name) => join(directory, name))
    .filter((file) => !BackupRecord.safeParse(readJson(file)).success)
}

/** The clusters of a repository whose admin kubeconfig or import record is in the keystore, except detached ones. */
export function clustersIn(keys: Keystore, repository: string): readonly string[] {
  return storedClusters(keys, repository)
    .filter((cluster) => !isDetached(keys, repository, cluster))
    .filter((cluster) =>
      ['kubeconfig', IMPORT_RECORD].some(
        (file) => keys.read(`${clusterDirectory(repository, cluster)}/${file}`) !== undefined,
      ),
    )
}

/** Every cluster that has a directory in the keystore. */
export function storedClusters(keys: Keystore, repository: string): readonly string[] {
  return namesIn(keys.path(`clusters/${repository}`))
}

export function fileStream(path: string): AsyncIterable<Uint8Array> {
  return createReadStream(path)
}

function recordName({ file }: Pick<BackupRecord, 'file'>): string {
  return file.replace(/\.tar\.age$/, '.json')
}

async function assertFreeSpace(directory: string, bytes: number): Promise<void> {
  const { bavail, bsize } = await statfs(directory)
  const free = bavail * bsize
  if (free >= bytes + SPARE_BYTES) return
  throw new Problem({
    code: 'backup.no-space',
    what: `a backup of ${mebibytes(bytes)} does not fit on the runner's disk, which has ${mebibytes(free)} free`,
    where: directory,
    remedy: 'Free up disk space, or lower `backup.etcd.keep`.',
    retry: 'later',
  })
}

/** Formats a size, such as `120 MiB`. */
export function mebibytes(bytes: number): string {
  return `${Math.max(1, Math.round(bytes / 2 ** 20))} MiB`
}

/** Returns `undefined` if the file is invalid or unreadable, for example after a command was run with `sudo`. */
function readJson(file: string): unknown {
  try {
    return JSON.parse(readFileSync(file, 'utf8'))
  } catch {
    return undefined
  }
}
