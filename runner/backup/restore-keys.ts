import type { Keystore } from '../state/keystore.ts'
import { clusterDirectory } from '../state/file-keys.ts'
import { CLUSTER_FILES, SITE_FILES } from '../state/backup-directory.ts'
import type { BackupContents } from '../lan/backup.ts'

/** The outcome of restoring a backup's keys. */
export interface RestoredKeys {
  /** Names in the keystore. */
  readonly written: readonly string[]
  /** Keys that already existed with different content and were not overwritten. */
  readonly kept: readonly string[]
}

/**
 * Restores a cluster's keys to the keystore. Existing keys stay: they are newer, or shared with other clusters like the
 * runner's SSH key. The record of the registered deploy key is not restored, because a rotation may since have removed
 * that key from the repository. The next plan registers it again, which is harmless if it is still there.
 * @param repository - The repository ID under which the cluster is stored from now on.
 */
export function restoreKeys(keys: Keystore, repository: string, { manifest, keystore }: BackupContents): RestoredKeys {
  const before = `${clusterDirectory(manifest.repository, manifest.cluster)}/`
  const after = `${clusterDirectory(repository, manifest.cluster)}/`
  const textOf = (content: Uint8Array): string => Buffer.from(content).toString('utf8')
  // If a key has been rotated since the backup, its `.next` key was either promoted or abandoned.
  const replaced = ['age-key', 'deploy-key'].filter((key) => {
    const [then, now] = [keystore.get(`${before}${key}`), keys.read(`${after}${key}`)]
    return then !== undefined && now !== undefined && textOf(then) !== now
  })
  const written: string[] = []
  const kept: string[] = []
  for (const [name, content] of keystore) {
    const own = name.startsWith(before) ? name.slice(before.length) : undefined
    if (own === undefined ? !isListed(SITE_FILES, name) : !isListed(CLUSTER_FILES, own) && !HOST_KEY.test(own)) continue
    if (own === REGISTERED || (own !== undefined && replaced.some((key) => own.startsWith(`${key}.next`)))) continue
    const target = own === undefined ? name : `${after}${own}`
    const text = textOf(content)
    const present = keys.read(target)
    if (present === undefined) {
      keys.write(target, text)
      written.push(target)
    } else if (present !== text) kept.push(target)
  }
  return { written, kept }
}

const REGISTERED = 'registered-key'
const HOST_KEY = /^host-keys\/[a-z0-9-]{1,63}$/

function isListed(names: readonly string[], name: string): boolean {
  return names.includes(name)
}
