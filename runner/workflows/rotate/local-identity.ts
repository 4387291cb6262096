import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { GitMirror } from '../../agent/git-mirror.ts'
import type { Lan } from '../../clients/lan.ts'
import { rotateIdentity } from './rotate-identity.ts'
import { VERIFY_WITHIN_MS } from '../../../src/app/rotation/record-rotation.ts'
import { Problem } from '../../../src/core/model/problem.ts'
import { writeFileAtomic } from '../../../src/cli/secrets/file-io.ts'

/** What an age identity is replaced with from a person's machine. */
export interface LocalIdentityRotation {
  readonly lan: Lan
  /** Of the repository, read with the cluster's own deploy key. */
  readonly mirror: GitMirror
  /** Root of the checkout, which gets the files that are sealed anew. */
  readonly root: string
  readonly signal: AbortSignal
}

/** How far one call has come. */
export type IdentityRotated = {
  /** The cluster's new recipient. */
  readonly fresh: string
} & (
  | { readonly state: 'done' }
  /** The default branch has something sealed to the old identity; these files of the checkout are sealed to the new one. */
  | { readonly state: 'sealed'; readonly files: readonly string[] }
)

/**
 * Replaces a cluster's age identity from a person's machine with the acts of the runner. Each of them may be repeated, so
 * what comes next is read from the cluster's keys and the default branch: the first call seals the repository anew in the
 * checkout, the one after the merge waits until the engine has applied that, and drops the old identity.
 * @throws Problem that says what keeps it from going on; the cluster opens everything meanwhile.
 */
export async function rotateIdentityFromHere(hands: LocalIdentityRotation): Promise<IdentityRotated> {
  const { lan, mirror, signal } = hands
  const added = await rotateIdentity({ act: 'add-identity', mirror, signal }, lan)
  if (added.kind !== 'identity-added') throw new TypeError(`an identity was to be added: ${added.kind}`)
  const { old, fresh } = added
  const task = { old, fresh, mirror, signal }
  const sealed = await rotateIdentity({ act: 'seal-anew', ...task }, lan)
  if (sealed.kind === 'sealed') {
    for (const [path, text] of Object.entries(sealed.files)) {
      const before = (await mirror.readFile(sealed.commit, path)) ?? ''
      takeIn(join(hands.root, path), { path, before, text, old, fresh })
    }
    return { state: 'sealed', fresh, files: Object.keys(sealed.files) }
  }
  const commit = await mirror.fetch()
  const until = lan.clock.now() + VERIFY_WITHIN_MS
  for (;;) {
    signal.throwIfAborted()
    const look = await rotateIdentity({ act: 'await-applied', commit, ...task }, lan)
    if (look.kind === 'applied') break
    // Somebody has sealed something to the old one since.
    if (look.kind === 'stale') return rotateIdentityFromHere(hands)
    if (lan.clock.now() > until)
      throw new Problem({
        code: 'rotation.not-applied',
        what: `the engine of ${lan.spec.name} has not applied and opened what is sealed to the new identity${look.kind === 'waiting' && look.message !== undefined ? `: ${look.message}` : ''}`,
        remedy: 'The cluster has both identities. See that its engine runs, then run the same command again.',
        retry: 'later',
      })
  }
  const dropped = await rotateIdentity({ act: 'drop-identity', ...task }, lan)
  return dropped.kind === 'stale' ? rotateIdentityFromHere(hands) : { state: 'done', fresh }
}

/** Replaces a file of the checkout, unless an earlier call did. @throws Problem `rotation.changed-here` */
function takeIn(
  file: string,
  change: {
    readonly path: string
    readonly before: string
    readonly text: string
    readonly old: string
    readonly fresh: string
  },
): void {
  const here = existsSync(file) ? readFileSync(file, 'utf8') : ''
  if (here.includes(change.fresh) && !here.includes(change.old)) return
  if (here !== change.before)
    throw new Problem({
      code: 'rotation.changed-here',
      what: 'the file is not as the default branch has it, so sealing it anew would lose something',
      where: change.path,
      remedy: 'Bring this checkout to the default branch, with nothing uncommitted, then run the same command again.',
      retry: 'later',
    })
  writeFileAtomic(file, Buffer.from(change.text))
}
