import { publicMessage } from '../../../src/core/gitops/engine-problem.ts'
import { summarizeEngine } from '../../../src/core/health/engine-status.ts'
import { namedUnits, readExisting } from '../../cluster/gitops/read-units.ts'
import type { IdentityAction } from '../../../src/core/rotation/age-key.ts'
import { Problem } from '../../../src/core/base/problem.ts'
import { MAX_ENCRYPTED_CHARACTERS, MAX_ENCRYPTED_FILES, type RotationResult } from '../../../src/core/protocol/wire.ts'
import { storedFormat, inspectFile, parseIdentities, rotateFile } from '../../../src/secrets/sops/index.ts'
import { ageRecipient } from '../../../src/secrets/age.ts'
import { applyEngineCredentials } from '../../cluster/gitops/engine-credentials.ts'
import { type GitMirror, MAX_FILE_BYTES } from '../../clients/git-mirror.ts'
import type { ClusterLan } from '../../lan/lan.ts'
import { pending } from '../../clients/wait-for.ts'
import { SOPS_OPERATOR_KIND } from '../../../src/core/gitops/sops-operator.ts'
import { dependentsOf } from '../../../src/core/health/sops-secret.ts'
import { KEY_IN_USE, liveSopsSecrets, refreshOperatorIdentities, sopsSecretObstacle } from './live-sops-secrets.ts'
import { pollRotation } from './poll-rotation.ts'

const CONFIG = /(?:^|\/)\.sops\.yaml$/

/** Appears in every file that is encrypted to an age recipient, in any format. */
const AGE_ARMOR = '-----BEGIN AGE ENCRYPTED FILE-----'

/** One action of an age identity rotation. */
export interface IdentityTask {
  readonly act: IdentityAction
  /** The rotation's id, if the app drives it. */
  readonly id?: string
  readonly old?: string
  readonly fresh?: string
  /** The merge commit that must be applied. Only for `await-applied`. */
  readonly commit?: string
  readonly mirror: GitMirror
  readonly signal: AbortSignal
}

/**
 * Performs one action. Identities go only from the keystore to the cluster; results contain only encrypted files.
 * @throws Problem if the rotation cannot continue. The cluster can still decrypt every file.
 */
export async function rotateIdentity(task: IdentityTask, lan: ClusterLan): Promise<RotationResult> {
  if (!lan.spec.gitops.secrets.sops)
    throw new Problem({
      code: 'rotation.no-secrets',
      what: `${lan.spec.name} has no age identity: SOPS is not enabled in its spec`,
      remedy: 'Set spec.gitops.secrets.sops, or rotate only the deploy key.',
      retry: 'later',
    })
  switch (task.act) {
    case 'add-identity': {
      const { id: rotation, mirror } = task
      const isInUse = (recipient: string): Promise<boolean> => isUsedAtTip(mirror, recipient)
      const fresh = await lan.keys.nextAgeKey(rotation === undefined ? undefined : { rotation, isInUse })
      await applyEngineCredentials(lan, await lan.kube(), { sops: true, signal: task.signal })
      await refreshOperatorIdentities(lan, fresh.recipient)
      return { kind: 'identity-added', old: (await lan.keys.ageKey()).recipient, fresh: fresh.recipient }
    }
    case 'seal-anew':
      return reencryptRepository(task, lan)
    case 'await-applied':
      return awaitApplied(task, lan)
    case 'drop-identity':
      return dropIdentity(task, lan)
    default:
      return task.act satisfies never
  }
}

async function dropIdentity(task: IdentityTask, lan: ClusterLan): Promise<RotationResult> {
  const { mirror, signal } = task
  const { old, fresh } = pairOf(task)
  const own = await ownRecipients(lan)
  // After an interrupted switch or a lost report, the new identity is the only one left.
  if (own.at(-1) !== fresh) throw otherIdentity(lan, fresh)
  // Check again: the last check may be days old, and there was none if the repository had nothing to re-encrypt.
  if (own.length > 1) {
    if (await isUsedAtTip(mirror, old)) return { kind: 'stale' }
    const obstacle = await sopsSecretObstacle(lan, { old, fresh })
    if (obstacle !== undefined) throw obstacle
  }
  await lan.keys.switchAgeKey()
  const keeps = async (recipient: string): Promise<boolean> =>
    dependentsOf(recipient, fresh, await liveSopsSecrets(lan)).length > 0 ||
    (recipient !== old && (await isUsedAtTip(mirror, recipient)))
  await applyEngineCredentials(lan, await lan.kube(), { sops: true, signal, keeps })
  return { kind: 'forgotten' }
}

/** Re-encrypts the files at the tip with new data keys, replacing the old recipient with the new one. */
async function reencryptRepository(task: IdentityTask, lan: ClusterLan): Promise<RotationResult> {
  const { mirror } = task
  const pair = pairOf(task)
  // Accept only recipients generated here. Otherwise the caller could have the secrets encrypted to its own key.
  const [present, next] = await ownRecipients(lan)
  if (present !== pair.old) throw otherIdentity(lan, pair.old)
  if (next !== pair.fresh) throw otherIdentity(lan, pair.fresh)
  const commit = await mirror.fetch()
  const identities = parseIdentities(await lan.keys.ageIdentities(), { file: 'age-key' })
  const files: Record<string, string> = {}
  let characters = 0
  for (const path of await mirror.filesWith(commit, pair.old)) {
    const text = await readRequired(mirror, commit, path)
    const changed = CONFIG.test(path) ? text.replaceAll(pair.old, pair.fresh) : await reencrypt(path, text)
    if (changed === undefined) continue
    files[path] = changed
    characters += changed.length
    if (Object.keys(files).length > MAX_ENCRYPTED_FILES || characters > MAX_ENCRYPTED_CHARACTERS)
      throw new Problem({
        code: 'rotation.too-many-files',
        what: `more than ${MAX_ENCRYPTED_FILES} files or ${MAX_ENCRYPTED_CHARACTERS} characters are encrypted to ${lan.spec.name}`,
        remedy: 'Replace the old recipient with the new one manually, using slipway secrets updatekeys.',
        retry: 'later',
      })
  }
  return Object.keys(files).length === 0 ? { kind: 'nothing-sealed' } : { kind: 'sealed', commit, files }

  async function reencrypt(path: string, text: string): Promise<string | undefined> {
    const options = { file: path, format: storedFormat(path, text) }
    if (!isEncryptedTo(path, text, pair.old)) return undefined
    const groups = inspectFile(text, options).keyGroups
    if (groups.slice(1).some(({ age }) => age.some(({ recipient }) => recipient === pair.old)))
      throw new Problem({
        code: 'rotation.key-groups',
        what: `${path} has the recipient of ${lan.spec.name} in a key group other than the first`,
        remedy: 'Update this file manually with slipway secrets updatekeys.',
        retry: 'later',
      })
    const now = new Date(lan.clock.now())
    const bytes = await rotateFile(text, { ...options, identities, now, add: [pair.fresh], remove: [pair.old] })
    return new TextDecoder().decode(bytes)
  }
}

/** Reads a file that mentions a recipient. An unreadable file might be encrypted to it, so it stops the rotation. */
async function readRequired(mirror: GitMirror, commit: string, path: string): Promise<string> {
  const text = await mirror.readFile(commit, path)
  if (text === undefined) throw unreadable(path, `it is longer than ${MAX_FILE_BYTES / 1024} KiB`)
  return text
}

/**
 * True if a file is encrypted to this recipient, rather than merely mentioning it.
 * @throws Problem `rotation.unreadable-file` if its SOPS metadata cannot be parsed.
 */
function isEncryptedTo(path: string, text: string, recipient: string): boolean {
  if (!text.includes(AGE_ARMOR)) return false
  try {
    const { keyGroups } = inspectFile(text, { file: path, format: storedFormat(path, text) })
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
      what: `cannot determine whether ${path} is encrypted to the old recipient, which it mentions: ${why}`,
      where: path,
      remedy:
        'Fix or delete the file, or remove the recipient from it. Until then, the cluster keeps its old identity.',
      retry: 'later',
    },
    { cause },
  )
}

async function awaitApplied(task: IdentityTask, lan: ClusterLan): Promise<RotationResult> {
  const { mirror, commit = '', signal } = task
  const pair = pairOf(task)
  if (await isUsedAtTip(mirror, pair.old)) return { kind: 'stale' }
  let obstacle: Problem | undefined
  const result = await pollRotation(lan.clock, signal, async () => {
    obstacle = undefined
    const check = await checkApplied(commit, mirror, lan)
    if (check.applied === undefined) return pending(check.missing)
    obstacle = await sopsSecretObstacle(lan, pair)
    return obstacle === undefined ? { kind: 'applied' as const } : pending(obstacle.what)
  })
  // The engine has applied the commit and left these objects as they were, so more waiting will not help.
  if (obstacle?.code === KEY_IN_USE) throw obstacle
  return result
}

/** True if any file or creation rule at the tip of the default branch uses the recipient. */
async function isUsedAtTip(mirror: GitMirror, recipient: string): Promise<boolean> {
  const tip = await mirror.fetch()
  for (const path of await mirror.filesWith(tip, recipient)) {
    const text = await readRequired(mirror, tip, path)
    if (CONFIG.test(path) || isEncryptedTo(path, text, recipient)) return true
  }
  return false
}

/** Whether an engine has applied a commit. */
export type AppliedStatus =
  /** The commit that the engine has applied. It contains the requested commit. */
  | { readonly applied: string }
  /** Why not, in words that may appear in a comment. Empty if it gives no reason. */
  | { readonly applied?: undefined; readonly missing: string }

/** Checks once whether the engine's root has applied a commit. */
export async function checkRootApplied(commit: string, mirror: GitMirror, lan: ClusterLan): Promise<AppliedStatus> {
  const kube = await lan.kube()
  const { root, others } = namedUnits(lan.engine, await readExisting(kube, lan.engine.watched(lan.spec)))
  const status = root && summarizeEngine(root, others)
  if (status?.state === 'failed') return { missing: publicMessage(status) }
  if (status?.state !== 'ready' || status.commit === undefined) return { missing: '' }
  const applied = status.commit
  return (await containsCommit(applied, commit, mirror)) ? { applied } : { missing: '' }
}

/** Checks once whether every unit with encrypted files has applied a commit. The caller judges the SopsSecrets it cares about. */
export async function checkApplied(commit: string, mirror: GitMirror, lan: ClusterLan): Promise<AppliedStatus> {
  const root = await checkRootApplied(commit, mirror, lan)
  if (root.applied === undefined) return root
  const kube = await lan.kube()
  for (const { apiVersion, kind, read } of lan.engine.decryptors.filter((one) => one.kind !== SOPS_OPERATOR_KIND.kind))
    for (const object of await kube.list(apiVersion, kind)) {
      const found = read(object, lan.spec)
      if (found === undefined) continue
      // The name of a user's own unit may hold a substituted Secret.
      if (found.message !== undefined) return { missing: publicMessage({ ...found, object: `one ${kind}` }) }
      if (!found.decrypted) return { missing: '' }
      if (found.commit !== undefined && !(await containsCommit(found.commit, commit, mirror))) return { missing: '' }
    }
  return root
}

/** True if the engine's commit contains `commit`. If the mirror lacks it, it is newer than the last fetch. */
export function containsCommit(later: string, commit: string, mirror: GitMirror): Promise<boolean> {
  return mirror.isAncestor(commit, later).catch(async () => {
    await mirror.fetch()
    return mirror.isAncestor(commit, later)
  })
}

/** The recipients of the cluster's stored identities: the current one, then the next one if any. */
async function ownRecipients(lan: ClusterLan): Promise<readonly string[]> {
  return Promise.all((await lan.keys.ageIdentities()).split('\n').map((identity) => ageRecipient(identity)))
}

function pairOf({ act, old, fresh }: IdentityTask): { readonly old: string; readonly fresh: string } {
  if (old !== undefined && fresh !== undefined) return { old, fresh }
  throw new Problem({
    code: 'rotation.order',
    what: `the "${act}" request does not name the recipients`,
    retry: 'never',
  })
}

export function otherIdentity(lan: ClusterLan, fresh: string): Problem {
  return new Problem({
    code: 'rotation.other-identity',
    what: `this runner has no identity for recipient ${fresh} of ${lan.spec.name}`,
    remedy: `Restore the runner's state directory. If it is lost, comment \`/slipway rotate age-key ${lan.spec.name}\` to start again.`,
    retry: 'later',
  })
}
