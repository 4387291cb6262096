import { createHash } from 'node:crypto'
import { createReadStream, existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { mkdir, open, rename, rm, statfs } from 'node:fs/promises'
import { join } from 'node:path'
import { Problem } from '../../src/core/model/problem.ts'
import type { Keystore } from '../state/keystore.ts'
import { clusterDirectory } from '../state/file-keys.ts'
import { BackupRecord } from './backup-record.ts'

/** etcd's own advice for the largest database is 8 GiB; what is larger is not backed up by copying. */
export const MAX_SNAPSHOT_BYTES = 8 * 2 ** 30 - 1
/** All backups of one cluster together. Beyond it older ones go, whatever the spec says; the newest always stays. */
const MAX_FOLDER_BYTES = 32 * 2 ** 30
/** What stays free on the runner's disk, for its journal and mirrors. */
const SPARE_BYTES = 512 * 2 ** 20
/** A file that is still being written is younger than this: four times as long as a backup may take. */
const ABANDONED_MS = 2 * 3_600_000
/** Texts of keys, fingerprints and digests; what is larger is no key. */
const MAX_KEY_BYTES = 256 * 1024

/** Sealed backups of one cluster on the disk of this runner. */
export interface BackupDirectory {
  readonly folder: string
  /** Whole ones, newest first; those last that a clock which was ahead dates after `now`, in epoch milliseconds. */
  list(now?: number): readonly BackupRecord[]
  /** The newest one; none that is dated after `now`, or no other would be due until then. */
  newest(now: number): BackupRecord | undefined
  path(record: BackupRecord): string
  /** Keeps a sealed file, whole or not at all. @throws Problem `backup.no-space` */
  write(
    record: Omit<BackupRecord, 'file' | 'bytes' | 'sha256'>,
    sealed: AsyncIterable<Uint8Array>,
  ): Promise<BackupRecord>
  /** Remembers that a bucket has it; of one that was removed meanwhile nothing comes back. */
  noteCopied(record: BackupRecord, where: string): void
  /**
   * Removes all but the newest `keep`, what goes beyond the bound, and what was never finished. `taken` stays, whatever the
   * clock says; so does a sealed file whose record is lost or is of another release, since its owner can still open it. Of
   * each other cluster that had this name the newest stays: a new one may have been made before anybody missed something.
   * @param taken - Before there is a new one, when it is taken: a disk that is full of old ones has room for it then. Of every
   * cluster `keep` stay until it is there, and as long as nobody knows which cluster it is of.
   */
  prune(keep: number, taken: BackupRecord | Pick<BackupRecord, 'takenAt'>): Promise<void>
  /** The cluster's keys by their name in the keystore: what a restored cluster cannot do without. */
  keys(): ReadonlyMap<string, Uint8Array>
}

/** Backups as files of the keystore: `clusters/<repository>/<cluster>/backups/`. */
export function fileBackups(keys: Keystore, repository: string, cluster: string): BackupDirectory {
  const home = clusterDirectory(repository, cluster)
  const folder = keys.path(`${home}/backups`)
  const names = (): readonly string[] => (existsSync(folder) ? readdirSync(folder) : [])
  const list = (now = Number.POSITIVE_INFINITY): readonly BackupRecord[] => {
    const isAhead = ({ takenAt }: BackupRecord): number => (Date.parse(takenAt) > now ? 1 : 0)
    return names()
      .filter((name) => name.endsWith('.json'))
      .flatMap((name) => {
        const parsed = BackupRecord.safeParse(readJson(join(folder, name)))
        if (!parsed.success || recordName(parsed.data) !== name) return []
        const sealed = statSync(join(folder, parsed.data.file), { throwIfNoEntry: false })
        return sealed?.size === parsed.data.bytes ? [parsed.data] : []
      })
      .sort((a, b) => isAhead(a) - isAhead(b) || (a.takenAt < b.takenAt ? 1 : -1))
  }
  return {
    folder,
    list,
    newest: (now) => list(now).find(({ takenAt }) => Date.parse(takenAt) <= now),
    path: ({ file }) => join(folder, file),
    async write(about, sealed) {
      await mkdir(folder, { recursive: true, mode: 0o700 })
      await needSpace(folder, about.snapshotBytes)
      const file = `${about.cluster}-${about.takenAt.replaceAll(/[-:.]/g, '')}.tar.age`
      const staged = join(folder, `${file}.new`)
      const hash = createHash('sha256')
      let bytes = 0
      const handle = await open(staged, 'wx', 0o600)
      try {
        for await (const part of sealed) {
          hash.update(part)
          bytes += part.length
          // Other than `write`, it goes on until all of it is written.
          await handle.appendFile(part)
        }
        await handle.sync()
      } catch (error) {
        await rm(staged, { force: true })
        throw error
      } finally {
        await handle.close()
      }
      await rename(staged, join(folder, file))
      const record = { ...about, file, bytes, sha256: hash.digest('hex') }
      // Without its record a backup does not count, so this comes last; it syncs the folder too.
      keys.write(`${home}/backups/${recordName(record)}`, `${JSON.stringify(record)}\n`)
      return record
    },
    noteCopied(record, where) {
      // Another process may have removed it while it was on its way.
      if (!existsSync(join(folder, recordName(record)))) return
      keys.write(`${home}/backups/${recordName(record)}`, `${JSON.stringify({ ...record, copiedTo: where })}\n`)
    },
    async prune(keep, taken) {
      const written = 'file' in taken ? taken : undefined
      const own = written?.authority
      const others = list(Date.parse(taken.takenAt)).filter(({ file }) => file !== written?.file)
      let total = written?.bytes ?? 0
      const counts = new Map([[own, written === undefined ? 0 : 1]])
      const gone = others.filter(({ bytes, authority = own }) => {
        total += bytes
        const count = (counts.get(authority) ?? 0) + 1
        counts.set(authority, count)
        return count > (own === undefined || authority === own ? keep : 1) || total > MAX_FOLDER_BYTES
      })
      for (const record of gone) {
        keys.remove(`${home}/backups/${recordName(record)}`)
        await rm(join(folder, record.file), { force: true })
      }
      for (const name of names().filter((found) => found.endsWith('.new'))) {
        const { mtimeMs } = statSync(join(folder, name), { throwIfNoEntry: false }) ?? {}
        if (mtimeMs === undefined || Date.now() - mtimeMs < ABANDONED_MS) continue
        await rm(join(folder, name), { force: true })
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

/** Of a cluster's folder; locks, runs and the token of a join are worth nothing later. */
export const CLUSTER_FILES = [
  'deploy-key',
  'deploy-key.pub',
  // A rotation that is under way: the repository may be sealed to the next identity already.
  'deploy-key.next',
  'deploy-key.next.pub',
  'deploy-key.old',
  'deploy-key.old.pub',
  'registered-key',
  'age-key',
  'age-key.next',
  'age-key.old',
  'kubeconfig',
  // K3s encrypts its authorities in the datastore with it.
  'k3s-token',
  'artifacts.json',
  'known_hosts',
  'applied-commit',
] as const
/** With these the runner logs in on the machines. */
export const SITE_FILES = ['site/key', 'site/key.pub'] as const

/** Paths of the records that `list` leaves out because they are unreadable or invalid. Pruning never touches them. */
export function invalidRecords({ folder }: Pick<BackupDirectory, 'folder'>): readonly string[] {
  return namesIn(folder)
    .filter((name) => name.endsWith('.json'))
    .map((name) => join(folder, name))
    .filter((file) => !BackupRecord.safeParse(readJson(file)).success)
}

/** Names of the clusters of a repository whose administrator's credentials are kept here. */
export function clustersIn(keys: Keystore, repository: string): readonly string[] {
  return namesIn(keys.path(`clusters/${repository}`)).filter(
    (cluster) => keys.read(`${clusterDirectory(repository, cluster)}/kubeconfig`) !== undefined,
  )
}

/** The bytes of a file, piece by piece. */
export function fileStream(path: string): AsyncIterable<Uint8Array> {
  return createReadStream(path)
}

function recordName({ file }: Pick<BackupRecord, 'file'>): string {
  return file.replace(/\.tar\.age$/, '.json')
}

function namesIn(folder: string): readonly string[] {
  return existsSync(folder) ? readdirSync(folder) : []
}

async function needSpace(folder: string, bytes: number): Promise<void> {
  const { bavail, bsize } = await statfs(folder)
  const free = bavail * bsize
  if (free >= bytes + SPARE_BYTES) return
  throw new Problem({
    code: 'backup.no-space',
    what: `a backup of ${mebibytes(bytes)} does not fit on the runner's disk, which has ${mebibytes(free)} free`,
    where: folder,
    remedy: 'Make room there, or write a smaller `backup.etcd.keep`.',
    retry: 'later',
  })
}

/** `120 MiB`, for people. */
export function mebibytes(bytes: number): string {
  return `${Math.max(1, Math.round(bytes / 2 ** 20))} MiB`
}

/** `undefined` also for a file of another user, as `sudo` leaves it. */
function readJson(file: string): unknown {
  try {
    return JSON.parse(readFileSync(file, 'utf8'))
  } catch {
    return undefined
  }
}
