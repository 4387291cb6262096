import { text } from '../../../../src/core/base/records.ts'
import type { KubeObject } from '../../../../src/core/model/component.ts'
import { sameGroups } from '../../../../src/core/rotation/existing-engine.ts'
import { type AgeKeyPair, readAgeKeyFile } from '../../../../src/secrets/age.ts'
import type { GitMirror } from '../../../clients/git-mirror.ts'
import {
  applierOf,
  assertWritable,
  entriesOf,
  type ExistingFlux,
  field,
  KUSTOMIZATIONS,
  refusal,
  rootSource,
  secretOf,
  SOURCES,
  sourceTitle,
  titleOf,
} from './objects.ts'

/**
 * Slipway's identities have an entry of their own. kustomize-controller reads every entry that ends in `.agekey`, and
 * its server-side apply leaves this one in place if the Secret comes from Git.
 */
export const SLIPWAY_ENTRY = 'slipway.agekey'

export interface ClusterKey extends AgeKeyPair {
  readonly entry: string
}

export interface DecryptionSecret {
  readonly object: KubeObject
  readonly keys: readonly ClusterKey[]
}

/** How the user's Flux decrypts this repository. */
export interface Decryption {
  readonly source: KubeObject
  /** The Kustomizations, in any namespace, that decrypt the default branch. */
  readonly kustomizations: readonly KubeObject[]
  /** Their Secrets that have an age key. */
  readonly secrets: readonly DecryptionSecret[]
  /** The Kustomizations that decrypt another source. Slipway cannot see their files. */
  readonly others: readonly KubeObject[]
}

/** @throws Problem `rotation.flux-source`, `rotation.no-identity`, `rotation.malformed-key` or `rotation.secret-managed` */
export async function readDecryption(flux: ExistingFlux, mirror: GitMirror): Promise<Decryption> {
  const { kube, lan } = flux
  const { branch } = lan.spec.gitops.repository
  const source = await rootSource(flux)
  const sources = await kube.list(SOURCES, 'GitRepository')
  // Fetched after the sources were read, so that it contains their commits.
  const tip = await mirror.fetch()
  const following = new Set<string>()
  for (const one of sources) if (await follows(one, branch, tip, mirror)) following.add(titleOf(one))
  if (!following.has(titleOf(source)))
    throw refusal(
      'rotation.flux-source',
      `${titleOf(source)} does not follow branch ${branch} of this repository, or is suspended, so it would not get the re-encrypted files`,
      `Let it fetch ${branch}, then request the rotation again.`,
    )
  const decrypting = (await kube.list(KUSTOMIZATIONS, 'Kustomization')).filter(
    (one) => field(one, 'spec', 'decryption') !== undefined,
  )
  const kustomizations = decrypting.filter((one) => following.has(sourceTitle(one)))
  const secrets: DecryptionSecret[] = []
  for (const kustomization of new Map(kustomizations.map((one) => [secretTitle(one), one])).values()) {
    const object = await secretOf(kube, kustomization, 'decryption')
    const keys = object === undefined ? [] : await keysIn(object)
    if (object === undefined || keys.length === 0) continue
    assertWritable(object)
    secrets.push({ object, keys })
  }
  if (secrets.length === 0)
    throw refusal(
      'rotation.no-identity',
      `no Kustomization of ${lan.spec.name} decrypts this repository with an age key from a Secret`,
      'There is nothing to rotate. Slipway does not rotate PGP or KMS keys, or a key that is set on the controller.',
    )
  return { source, kustomizations, secrets, others: decrypting.filter((one) => !kustomizations.includes(one)) }
}

/** The commit in a Flux revision such as `main@sha1:…`. */
export function commitIn(revision: unknown): string | undefined {
  return /sha1:([0-9a-f]{40})$/.exec(text(revision))?.[1]
}

/** Compares commits rather than URLs, because the cluster may reach the repository under another address. */
async function follows(source: KubeObject, branch: string, tip: string, mirror: GitMirror): Promise<boolean> {
  const revision = text(field(source, 'status', 'artifact', 'revision')).replace(/^refs\/heads\//, '')
  const commit = commitIn(revision)
  const isFrozen = field(source, 'spec', 'suspend') === true || field(source, 'spec', 'ref', 'commit') !== undefined
  if (commit === undefined || isFrozen || !revision.startsWith(`${branch}@`)) return false
  return mirror.isAncestor(commit, tip).catch(async (error: unknown) => {
    // Git fails on a commit of another repository. After any other failure, the source may still need the new key.
    if (await mirror.has(commit)) throw error
    return false
  })
}

/** The title of a Kustomization's decryption Secret, or `undefined` if it uses the controller's own key. */
function secretTitle(kustomization: KubeObject): string | undefined {
  const name = text(field(kustomization, 'spec', 'decryption', 'secretRef', 'name'))
  return name === '' ? undefined : `Secret ${kustomization.metadata.namespace ?? ''}/${name}`
}

async function keysIn(secret: KubeObject): Promise<readonly ClusterKey[]> {
  const keys: ClusterKey[] = []
  for (const [entry, content] of Object.entries(entriesOf(secret))) {
    if (!entry.endsWith('.agekey')) continue
    const file = await readAgeKeyFile(content)
    if (file.isMalformed)
      throw refusal(
        'rotation.malformed-key',
        `${entry} in ${titleOf(secret)} has a line that is not a valid age key`,
        'Correct or remove that line, then request the rotation again.',
      )
    keys.push(...file.keys.map((key) => ({ entry, ...key })))
  }
  return keys
}

/**
 * Slipway adds one key to every Secret. If they had different keys, each would gain access to the others' files.
 * @param ignored - A recipient that is being removed, and may already be missing from some.
 * @throws Problem `rotation.secret-shared`
 */
export function assertSameKeys([first, ...rest]: readonly DecryptionSecret[], ignored?: string): void {
  const userKeys = ({ keys }: DecryptionSecret): readonly string[] =>
    keys.filter(({ entry, recipient }) => entry !== SLIPWAY_ENTRY && recipient !== ignored).map((key) => key.recipient)
  const other = first && rest.find((one) => !sameGroups([userKeys(one)], [userKeys(first)]))
  if (first === undefined || other === undefined) return
  throw refusal(
    'rotation.secret-shared',
    `${titleOf(first.object)} and ${titleOf(other.object)} have different age keys, and one new key for both would let each decrypt the other's files`,
    'Rotate these keys manually, or give both Secrets the same keys.',
  )
}

/** @throws Problem if removing the user's key would be undone, or could break a Kustomization. */
export function assertRemovable({ secrets, kustomizations, others }: Decryption, recipient: string): void {
  const holding = secrets.filter(({ keys }) =>
    keys.some((key) => key.recipient === recipient && key.entry !== SLIPWAY_ENTRY),
  )
  const without = 'Or request the rotation without removing the key.'
  for (const { object } of holding) {
    const applier = applierOf(object)
    if (applier !== undefined)
      throw refusal(
        'rotation.secret-managed',
        `cannot remove ${recipient}: ${titleOf(object)} is applied by ${applier}, which would put it back`,
        `Take the Secret out of Git first. ${without}`,
      )
    const other = others.find((one) => secretTitle(one) === titleOf(object))
    if (other !== undefined)
      throw refusal(
        'rotation.secret-shared',
        `cannot remove ${recipient}: ${titleOf(other)} decrypts ${sourceTitle(other)} with ${titleOf(object)}, and Slipway cannot re-encrypt that source`,
        `Give that Kustomization a Secret of its own. ${without}`,
      )
  }
  const unserved = kustomizations.find((one) => secretTitle(one) === undefined)
  if (unserved !== undefined)
    throw refusal(
      'rotation.secret-shared',
      `cannot remove ${recipient}: ${titleOf(unserved)} decrypts with the controller's own key, so it would not get the new one`,
      `Set its \`decryption.secretRef\`. ${without}`,
    )
}

/** The entries of a Secret that change when a user's key is removed. One that has no key left is deleted. */
export function withoutKey({ object, keys }: DecryptionSecret, recipient: string): Record<string, string | undefined> {
  const entries = entriesOf(object)
  const changed: Record<string, string | undefined> = {}
  for (const { entry, identity } of keys.filter((key) => key.recipient === recipient)) {
    const lines = (entries[entry] ?? '')
      .replaceAll(identity, '')
      .split('\n')
      .filter((line) => !line.includes(recipient))
    changed[entry] = lines.some((line) => /^\s*[^#\s]/.test(line)) ? lines.join('\n') : undefined
  }
  return changed
}
