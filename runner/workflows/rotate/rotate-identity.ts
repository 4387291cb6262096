import type { IdentityAction } from '../../../src/core/rotation/age-key.ts'
import { Problem } from '../../../src/core/model/problem.ts'
import { MAX_ENCRYPTED_CHARACTERS, MAX_ENCRYPTED_FILES, type RotationResult } from '../../../src/core/model/wire.ts'
import { formatOf, inspectFile, parseIdentities, rotateFile } from '../../../src/secrets/sops/index.ts'
import { ageRecipient } from '../../../src/secrets/age.ts'
import { applyEngineCredentials } from '../../cluster/gitops/engine-credentials.ts'
import { type GitMirror, MAX_FILE_BYTES } from '../../agent/git-mirror.ts'
import type { Lan } from '../../clients/lan.ts'

/** How long one look for an applied commit lasts; the app asks again, and gives jobs their turn in between. */
const LOOK_FOR_MS = 20_000
const LOOK_AGAIN_MS = 1_000

const CONFIG = /(?:^|\/)\.sops\.yaml$/

/** Stands in whatever is sealed to an age recipient, of every format. */
const AGE_ARMOR = '-----BEGIN AGE ENCRYPTED FILE-----'

/** One act of the rotation of a cluster's age identity, as the app asks for it. */
export interface IdentityTask {
  readonly act: IdentityAction
  /** Of the rotation, where an app keeps it. */
  readonly id?: string
  readonly old?: string
  readonly fresh?: string
  /** Commit of the merge that has to be applied, `await-applied` only. */
  readonly commit?: string
  readonly mirror: GitMirror
  readonly signal: AbortSignal
}

/**
 * Performs one act. Identities go from the keystore into the cluster and nowhere else; what is sent are sealed files.
 * @throws Problem that says what keeps it from going on; the cluster opens everything with the identity it has.
 */
export async function rotateIdentity(task: IdentityTask, lan: Lan): Promise<RotationResult> {
  if (!lan.spec.gitops.secrets.sops)
    throw new Problem({
      code: 'rotation.no-secrets',
      what: `${lan.spec.name} has no age identity: its spec does not ask for SOPS`,
      remedy: 'Set spec.gitops.secrets.sops, or rotate its keys only.',
      retry: 'later',
    })
  switch (task.act) {
    case 'add-identity': {
      const { id: rotation, mirror } = task
      const isSealed = (recipient: string): Promise<boolean> => isSealedAtTip(mirror, recipient)
      const fresh = await lan.keys.nextAgeKey(rotation === undefined ? undefined : { rotation, isSealed })
      await applyEngineCredentials(lan, await lan.kube(), { sops: true, signal: task.signal })
      return { kind: 'identity-added', old: (await lan.keys.ageKey()).recipient, fresh: fresh.recipient }
    }
    case 'seal-anew':
      return sealAnew(task, lan)
    case 'await-applied':
      return awaitApplied(task, lan)
    case 'drop-identity': {
      const { old, fresh } = pairOf(task)
      const own = await ownRecipients(lan)
      // A switch that was cut off, or whose report was lost, leaves the new one alone.
      if (own.at(-1) !== fresh) throw otherIdentity(lan, fresh)
      // The look that found nothing may be days old: the app, the forge or this runner could have been away.
      if (own.length > 1 && (await isSealedAtTip(task.mirror, old))) return { kind: 'stale' }
      await lan.keys.switchAgeKey()
      await applyEngineCredentials(lan, await lan.kube(), {
        sops: true,
        signal: task.signal,
        keeps: async (recipient) => recipient !== old && (await isSealedAtTip(task.mirror, recipient)),
      })
      return { kind: 'forgotten' }
    }
    default:
      return task.act satisfies never
  }
}

/** The repository's sealed files at the tip with a new data key each, sealed to the new recipient instead of the old. */
async function sealAnew(task: IdentityTask, lan: Lan): Promise<RotationResult> {
  const { mirror } = task
  const pair = pairOf(task)
  // Whoever asks for other recipients than those made here would have the secrets sealed to itself.
  const [present, next] = await ownRecipients(lan)
  if (present !== pair.old) throw otherIdentity(lan, pair.old)
  if (next !== pair.fresh) throw otherIdentity(lan, pair.fresh)
  const commit = await mirror.fetch()
  const identities = parseIdentities(await lan.keys.ageIdentities(), { file: 'age-key' })
  const files: Record<string, string> = {}
  let characters = 0
  for (const path of await mirror.filesWith(commit, pair.old)) {
    const text = await readNamed(mirror, commit, path)
    const changed = CONFIG.test(path) ? text.replaceAll(pair.old, pair.fresh) : await sealedAnew(path, text)
    if (changed === undefined) continue
    files[path] = changed
    characters += changed.length
    if (Object.keys(files).length > MAX_ENCRYPTED_FILES || characters > MAX_ENCRYPTED_CHARACTERS)
      throw new Problem({
        code: 'rotation.too-many-files',
        what: `more than ${MAX_ENCRYPTED_FILES} files or ${MAX_ENCRYPTED_CHARACTERS} characters are sealed to ${lan.spec.name}`,
        remedy: 'Add the new recipient and take the old one away by hand: slipway secrets updatekeys.',
        retry: 'later',
      })
  }
  return Object.keys(files).length === 0 ? { kind: 'nothing-sealed' } : { kind: 'sealed', commit, files }

  async function sealedAnew(path: string, text: string): Promise<string | undefined> {
    const options = { file: path, format: formatOf(path) }
    if (!sealedTo(path, text, pair.old)) return undefined
    const groups = inspectFile(text, options).keyGroups
    if (groups.slice(1).some(({ age }) => age.some(({ recipient }) => recipient === pair.old)))
      throw new Problem({
        code: 'rotation.key-groups',
        what: `${path} has ${lan.spec.name} in a key group that is not its first`,
        remedy: 'Seal this file by hand: slipway secrets updatekeys.',
        retry: 'later',
      })
    const now = new Date(lan.clock.now())
    const bytes = await rotateFile(text, { ...options, identities, now, add: [pair.fresh], remove: [pair.old] })
    return new TextDecoder().decode(bytes)
  }
}

/** A file in which a recipient stands. One that cannot be read may be sealed to it, so nothing goes on without it. */
async function readNamed(mirror: GitMirror, commit: string, path: string): Promise<string> {
  const text = await mirror.readFile(commit, path)
  if (text === undefined) throw unreadable(path, `it is longer than ${MAX_FILE_BYTES / 1024} KiB`)
  return text
}

/**
 * Whether a file is sealed, and to this recipient: its name may also stand in prose.
 * @throws Problem `rotation.unreadable-file` when it is sealed in a way that cannot be told.
 */
function sealedTo(path: string, text: string, recipient: string): boolean {
  if (!text.includes(AGE_ARMOR)) return false
  try {
    const { keyGroups } = inspectFile(text, { file: path, format: formatOf(path) })
    return keyGroups.some(({ age }) => age.some((key) => key.recipient === recipient))
  } catch (error) {
    if (!(error instanceof Problem)) throw error
    if (error.code === 'sops.not-sealed') return false
    throw unreadable(path, error.what, error)
  }
}

function unreadable(path: string, why: string, cause?: Problem): Problem {
  return new Problem(
    {
      code: 'rotation.unreadable-file',
      what: `${path} names the old recipient, and whether it is sealed to it cannot be told: ${why}`,
      where: path,
      remedy: 'Mend the file, or take it or the recipient in it out; until then the cluster keeps its old identity.',
      retry: 'later',
    },
    { cause },
  )
}

async function awaitApplied(task: IdentityTask, lan: Lan): Promise<RotationResult> {
  const { mirror, commit = '', signal } = task
  const { old } = pairOf(task)
  if (await isSealedAtTip(mirror, old)) return { kind: 'stale' }
  const until = lan.clock.now() + LOOK_FOR_MS
  for (;;) {
    const look = await checkApplied(commit, mirror, lan)
    if (look.applied !== undefined) return { kind: 'applied' }
    if (lan.clock.now() > until) return { kind: 'waiting', ...(look.missing === '' ? {} : { message: look.missing }) }
    await lan.clock.sleep(LOOK_AGAIN_MS, signal)
  }
}

/** Whether anything on the default branch, as it is now, is sealed to a recipient or shall be. */
async function isSealedAtTip(mirror: GitMirror, recipient: string): Promise<boolean> {
  const tip = await mirror.fetch()
  for (const path of await mirror.filesWith(tip, recipient)) {
    const text = await readNamed(mirror, tip, path)
    if (CONFIG.test(path) || sealedTo(path, text, recipient)) return true
  }
  return false
}

/** Whether an engine has come as far as a commit. */
export type AppliedStatus =
  /** The commit that it has applied and opened, with the one that was looked for in its history. */
  | { readonly applied: string }
  /** What is missing yet, in the engine's words where it has any. */
  | { readonly applied?: undefined; readonly missing: string }

/** Looks once whether the engine has applied a commit and opened what is sealed in it. */
export async function checkApplied(commit: string, mirror: GitMirror, lan: Lan): Promise<AppliedStatus> {
  const kube = await lan.kube()
  const objects = await Promise.all(lan.engine.watched(lan.spec).map((ref) => kube.get(ref)))
  const status = lan.engine.readStatus(objects.filter((object) => object !== undefined))
  if (status.state === 'failed') return { missing: status.message ?? 'the engine has failed' }
  if (status.state !== 'ready' || status.commit === undefined) return { missing: '' }
  const applied = status.commit
  if (!(await isIn(applied, commit, mirror))) return { missing: '' }
  for (const { apiVersion, kind, read } of lan.engine.decryptors)
    for (const object of await kube.list(apiVersion, kind)) {
      const found = read(object, lan.spec)
      if (found === undefined) continue
      if (found.message !== undefined) return { missing: `${kind} ${object.metadata.name}: ${found.message}` }
      if (!found.decrypted) return { missing: '' }
      if (found.commit !== undefined && !(await isIn(found.commit, commit, mirror))) return { missing: '' }
    }
  return { applied }
}

/** Whether a commit that the engine has contains another. One that the mirror lacks is newer than the last fetch. */
function isIn(later: string, commit: string, mirror: GitMirror): Promise<boolean> {
  return mirror.isAncestor(commit, later).catch(async () => {
    await mirror.fetch()
    return mirror.isAncestor(commit, later)
  })
}

/** Recipients of the cluster's identities here: the present one, and the next one while there is one. */
async function ownRecipients(lan: Lan): Promise<readonly string[]> {
  return Promise.all((await lan.keys.ageIdentities()).split('\n').map((identity) => ageRecipient(identity)))
}

function pairOf({ act, old, fresh }: IdentityTask): { readonly old: string; readonly fresh: string } {
  if (old !== undefined && fresh !== undefined) return { old, fresh }
  throw new Problem({
    code: 'rotation.order',
    what: `"${act}" was asked without naming the recipients`,
    retry: 'never',
  })
}

function otherIdentity(lan: Lan, fresh: string): Problem {
  return new Problem({
    code: 'rotation.other-identity',
    what: `this runner keeps no identity of ${fresh} for ${lan.spec.name}`,
    remedy: `Give the runner its state folder as it was. If that is lost, comment \`/slipway rotate secrets ${lan.spec.name}\` to begin anew.`,
    retry: 'later',
  })
}
