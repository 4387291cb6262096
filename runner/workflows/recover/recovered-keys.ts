import { rmSync } from 'node:fs'
import { sha256Hex } from '../../../src/core/base/canonical.ts'
import type { ClusterSpec } from '../../../src/core/spec/cluster-spec.ts'
import type { BackupContents } from '../../lan/backup.ts'
import { clusterDirectory } from '../../state/file-keys.ts'
import { fileKeystore, type Keystore } from '../../state/keystore.ts'
import { isPresent, namesIn } from '../../state/presence.ts'

const SITE_KEY = 'site/key'

/**
 * The files that only the cluster can supply. Those in a backup may have been rotated away because they leaked. The
 * kubeconfig comes last, because its presence means that the runner manages the cluster.
 */
const FROM_CLUSTER = [
  'registered-key',
  'deploy-key',
  'deploy-key.pub',
  'deploy-key.next',
  'deploy-key.next.pub',
  'age-key.next',
  'age-key',
  'k3s-token',
  'k3s-agent-token',
  'kubeconfig',
] as const

/** A file that the backup has from the cluster's directory in the keystore. */
export function backedUpFile({ manifest, keystore }: BackupContents, name: string): string | undefined {
  return textOf(keystore.get(`${clusterDirectory(manifest.repository, manifest.cluster)}/${name}`))
}

/**
 * The private SSH keys to try, in order. Any command generates a key in an empty state directory, so the backup's key
 * replaces that one, unless another cluster depends on it.
 */
export function loginKeys(keys: Keystore, cluster: string, contents: BackupContents): readonly string[] {
  const present = keys.read(SITE_KEY)
  const backedUp = textOf(contents.keystore.get(SITE_KEY))
  const usable = present !== undefined && managesOtherCluster(keys, cluster) ? [present] : [backedUp, present]
  return [...new Set(usable.filter((key) => key !== undefined))]
}

function managesOtherCluster(keys: Keystore, cluster: string): boolean {
  return namesIn(keys.path('clusters')).some((repository) =>
    namesIn(keys.path(`clusters/${repository}`)).some(
      (other) =>
        other !== cluster &&
        ['kubeconfig', 'host-keys'].some((name) =>
          isPresent(keys.path(`${clusterDirectory(repository, other)}/${name}`)),
        ),
    ),
  )
}

/** A keystore for collecting keys, so that a recovery which fails or is declined leaves the runner's own as it was. */
export function openStaging(keys: Keystore): Keystore & Disposable {
  const directory = keys.path('recovery')
  const remove = (): void => rmSync(directory, { recursive: true, force: true })
  remove()
  return { ...fileKeystore(directory), [Symbol.dispose]: remove }
}

/** Stages the login key, and the host keys and download checksums of the backup. Those that the runner has are newer. */
export function stageBackup(
  { keys, staging }: { readonly keys: Keystore; readonly staging: Keystore },
  directory: string,
  spec: ClusterSpec,
  contents: BackupContents,
  loginKey: string,
): void {
  staging.write(SITE_KEY, loginKey)
  for (const name of pinnedFiles(spec)) {
    const text = keys.read(`${directory}/${name}`) ?? backedUpFile(contents, name)
    if (text !== undefined) staging.write(`${directory}/${name}`, text)
  }
}

/** Moves the staged keys into the runner's keystore. A private key that they replace is kept beside its successor. */
export async function commitKeys(
  keys: Keystore,
  staging: Keystore,
  directory: string,
  spec: ClusterSpec,
): Promise<void> {
  const copy = (name: string): void => {
    const [before, after] = [keys.read(name), staging.read(name)]
    if (before === after) return
    if (before !== undefined && /PRIVATE KEY-----|^AGE-SECRET-KEY-/m.test(before))
      keys.write(`${name}.replaced-${sha256Hex(before).slice(0, 8)}`, before)
    if (after === undefined) keys.remove(name)
    else keys.write(name, after)
  }
  await staging.sshKey(SITE_KEY, '')
  for (const name of [SITE_KEY, `${SITE_KEY}.pub`]) copy(name)
  for (const name of [...pinnedFiles(spec), ...FROM_CLUSTER]) copy(`${directory}/${name}`)
}

function pinnedFiles({ machines }: ClusterSpec): readonly string[] {
  return ['artifacts.json', ...machines.map(({ name }) => `host-keys/${name}`)]
}

function textOf(content: Uint8Array | undefined): string | undefined {
  return content && Buffer.from(content).toString('utf8')
}
