import type { Keystore } from '../state/keystore.ts'
import { clusterDirectory } from '../state/file-keys.ts'
import { CLUSTER_FILES, SITE_FILES } from './backup-directory.ts'
import type { BackupContents } from './archive.ts'

/** What became of the keys of a backup. */
export interface RestoredKeys {
  /** Names in the keystore. */
  readonly written: readonly string[]
  /** There before with another content, and kept. */
  readonly kept: readonly string[]
}

/**
 * Puts a cluster's keys back into the keystore. What is there already stays: it is newer, or belongs to other clusters
 * too, as the key does with which the runner logs in. What the forge had when the backup was taken is not brought back: a
 * rotation since then has removed that key there, so the next plan registers it, which changes nothing where it still is.
 * @param repository - Id under which the cluster is kept from now on.
 */
export function restoreKeys(keys: Keystore, repository: string, { manifest, keystore }: BackupContents): RestoredKeys {
  const before = `${clusterDirectory(manifest.repository, manifest.cluster)}/`
  const after = `${clusterDirectory(repository, manifest.cluster)}/`
  const textOf = (content: Uint8Array): string => Buffer.from(content).toString('utf8')
  // What was to replace a key that was replaced since has been in use, or was given up.
  const replaced = ['age-key', 'deploy-key'].filter((key) => {
    const [then, now] = [keystore.get(`${before}${key}`), keys.read(`${after}${key}`)]
    return then !== undefined && now !== undefined && textOf(then) !== now
  })
  const written: string[] = []
  const kept: string[] = []
  for (const [name, content] of keystore) {
    const own = name.startsWith(before) ? name.slice(before.length) : undefined
    if (own === undefined ? !isOf(SITE_FILES, name) : !isOf(CLUSTER_FILES, own) && !HOST_KEY.test(own)) continue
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

function isOf(names: readonly string[], name: string): boolean {
  return names.includes(name)
}
