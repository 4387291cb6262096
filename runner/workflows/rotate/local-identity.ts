import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type GitMirror, gitMirror } from '../../clients/git-mirror.ts'
import type { ClusterLan } from '../../lan/lan.ts'
import { rotateIdentity } from './rotate-identity.ts'
import { Problem } from '../../../src/core/base/problem.ts'
import { VERIFY_WITHIN_MS } from '../../../src/core/protocol/deploy-key-event.ts'
import { monotonicNow } from '../../../src/ports/clock.ts'
import { deployKeyFile } from '../../state/file-keys.ts'
import type { Keystore } from '../../state/keystore.ts'

export interface LocalIdentityRotation {
  readonly lan: ClusterLan
  /** A mirror of the repository, fetched with the cluster's own deploy key. */
  readonly mirror: GitMirror
  /** The root of the checkout that receives the re-encrypted files. */
  readonly root: string
  /** Atomically replaces a file in the checkout. */
  readonly writeFile: (file: string, content: Uint8Array) => void
  readonly signal: AbortSignal
}

export type IdentityRotated = {
  /** The cluster's new recipient. */
  readonly fresh: string
} & (
  | { readonly state: 'done' }
  /** The default branch still uses the old identity. These files were re-encrypted in the checkout. */
  | { readonly state: 'sealed'; readonly files: readonly string[] }
)

/**
 * Rotates a cluster's age identity without the app, using the same actions as the agent. The actions are idempotent, so
 * progress is derived from the cluster's keys and the default branch. The first call re-encrypts the files in the
 * checkout. A call after the merge waits for the engine to apply them, then drops the old identity.
 * @throws Problem if the rotation cannot continue. The cluster can still decrypt every file.
 */
export async function rotateIdentityLocally(context: LocalIdentityRotation): Promise<IdentityRotated> {
  const { lan, mirror, signal } = context
  const added = await rotateIdentity({ act: 'add-identity', mirror, signal }, lan)
  if (added.kind !== 'identity-added') throw new TypeError(`expected identity-added, got ${added.kind}`)
  const { old, fresh } = added
  const task = { old, fresh, mirror, signal }
  const encrypted = await rotateIdentity({ act: 'seal-anew', ...task }, lan)
  if (encrypted.kind === 'sealed') {
    for (const [path, text] of Object.entries(encrypted.files)) {
      const before = (await mirror.readFile(encrypted.commit, path)) ?? ''
      replaceInCheckout(join(context.root, path), { path, before, text, old, fresh }, context.writeFile)
    }
    return { state: 'sealed', fresh, files: Object.keys(encrypted.files) }
  }
  const commit = await mirror.fetch()
  const until = monotonicNow(lan.clock) + VERIFY_WITHIN_MS
  for (;;) {
    signal.throwIfAborted()
    const check = await rotateIdentity({ act: 'await-applied', commit, ...task }, lan)
    if (check.kind === 'applied') break
    // A file has been encrypted to the old identity in the meantime.
    if (check.kind === 'stale') return rotateIdentityLocally(context)
    if (monotonicNow(lan.clock) > until)
      throw new Problem({
        code: 'rotation.not-applied',
        what: `the engine of ${lan.spec.name} has not applied and decrypted the re-encrypted files${check.kind === 'waiting' && check.message !== undefined ? `: ${check.message}` : ''}`,
        remedy:
          'The cluster has both identities. Check that its GitOps engine is running, then run the same command again.',
        retry: 'later',
      })
  }
  const dropped = await rotateIdentity({ act: 'drop-identity', ...task }, lan)
  return dropped.kind === 'stale' ? rotateIdentityLocally(context) : { state: 'done', fresh }
}

/** A mirror of the cluster's repository that fetches with the cluster's own deploy key. */
export function clusterMirror({ repository, spec }: ClusterLan, keys: Keystore): GitMirror {
  return gitMirror(
    keys.path(`git/${repository}`),
    spec.gitops.repository,
    deployKeyFile(keys, repository, spec.name),
    keys,
  )
}

/** Replaces a file in the checkout, unless an earlier call already did. @throws Problem `rotation.changed-here` */
function replaceInCheckout(
  file: string,
  change: {
    readonly path: string
    readonly before: string
    readonly text: string
    readonly old: string
    readonly fresh: string
  },
  writeFile: LocalIdentityRotation['writeFile'],
): void {
  const here = existsSync(file) ? readFileSync(file, 'utf8') : ''
  if (here.includes(change.fresh) && !here.includes(change.old)) return
  if (here !== change.before)
    throw new Problem({
      code: 'rotation.changed-here',
      what: 'the file differs from the default branch, so re-encrypting it would lose changes',
      where: change.path,
      remedy: 'Check out the default branch with no uncommitted changes, then run the same command again.',
      retry: 'later',
    })
  writeFile(file, Buffer.from(change.text))
}
