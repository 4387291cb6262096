import type { AgeKey, KeyGroup, Metadata } from './metadata.ts'
import type { RandomSource } from '../bytes.ts'
import { isPluginIdentity, unwrapper, wrapKey, type Identity, type IdentitySource, type Unwrap } from './recipient.ts'
import { sopsError, type Where } from './error.ts'
import { combine, split } from './shamir.ts'

/** AES-256. */
export const DATA_KEY_BYTES = 32
/** Recipients per file. Each costs a key agreement, and 400 characters in every document of the file. */
const MAX_RECIPIENTS = 200
/** A Shamir share's x coordinate is one byte. */
const MAX_GROUPS = 255

/**
 * Decrypts a file's data key with the identities that match its recipients.
 * @throws Problem `sops.no-identity`, listing the recipients, if the identities are not sufficient.
 */
export async function decryptDataKey(
  metadata: Metadata,
  identities: readonly Identity[],
  where: Where,
  source?: IdentitySource,
): Promise<Uint8Array<ArrayBuffer>> {
  const unwrap = unwrapper(identities, where)
  const parts: Uint8Array<ArrayBuffer>[] = []
  const needed = metadata.keyGroups.length > 1 ? metadata.shamirThreshold || metadata.keyGroups.length : 1
  for (const group of metadata.keyGroups) {
    const part = (await decryptGroup(group, unwrap)) ?? (source && (await decryptFromSource(group, source, where)))
    if (part !== undefined) parts.push(part)
    if (parts.length >= needed) break
  }
  if (parts.length < needed) {
    const [unreadable] = source?.problems ?? []
    if (unreadable !== undefined) throw unreadable
    const recipients = metadata.keyGroups.map(
      (group) => group.age.map((key) => key.recipient).join(', ') || 'no age recipient',
    )
    throw sopsError(
      'no-identity',
      needed === 1
        ? `no available identity can decrypt the file; its recipients are ${recipients.join('; ')}`
        : `only ${parts.length} of the ${needed} required key groups can be decrypted; the groups are ${recipients.join('; ')}`,
      where,
      `Set SOPS_AGE_KEY_FILE to the identity of one of these recipients, such as your recovery key. To become a recipient yourself, run slipway secrets init.${identities.some(isPluginIdentity) ? ' AGE-PLUGIN- identities work only with sops itself.' : ''}${unsupportedKeys(metadata)}`,
    )
  }
  const dataKey = metadata.keyGroups.length > 1 ? combine(parts) : parts[0]
  if (dataKey?.length !== DATA_KEY_BYTES)
    throw sopsError('bad-metadata', 'the decrypted data key is not 32 bytes long', where, 'Restore the file from Git.')
  return dataKey
}

function unsupportedKeys({ keyGroups }: Metadata): string {
  const kinds = keyGroups.flatMap(({ age, other }) => [
    ...other.filter(({ value }) => value.kind === 'sequence' && value.items.length > 0).map(({ key }) => key),
    ...age.flatMap(({ recipient }) =>
      recipient.startsWith('ssh-rsa ') ? ['ssh-rsa'] : /^age1(?!pq1).*1/.test(recipient) ? ['age plugin'] : [],
    ),
  ])
  return kinds.length === 0
    ? ''
    : ` Slipway does not support the file's ${[...new Set(kinds)].join(' and ')} keys: use sops for those.`
}

async function decryptFromSource(
  group: KeyGroup,
  source: IdentitySource,
  where: Where,
): Promise<Uint8Array<ArrayBuffer> | undefined> {
  const recipients = group.age.slice(0, MAX_RECIPIENTS).map(({ recipient }) => recipient)
  for await (const identities of source.identitiesFor(recipients)) {
    const part = await decryptGroup(group, unwrapper(identities, where))
    if (part !== undefined) return part
  }
  return undefined
}

async function decryptGroup(group: KeyGroup, unwrap: Unwrap): Promise<Uint8Array<ArrayBuffer> | undefined> {
  for (const { enc } of group.age.slice(0, MAX_RECIPIENTS)) {
    const part = await unwrap(enc)
    if (part !== undefined) return part
  }
  return undefined
}

/**
 * Encrypts a data key to groups of recipients. A single group gets the key itself. Several groups get Shamir shares, of
 * which `threshold` are required (0 means all).
 * @throws Problem `sops.no-recipients`, `sops.bad-recipient`, `sops.bad-threshold`
 */
export async function encryptDataKey(
  dataKey: Uint8Array<ArrayBuffer>,
  groups: readonly (readonly string[])[],
  threshold: number,
  random: RandomSource,
  where: Where,
): Promise<{ readonly keyGroups: KeyGroup[]; readonly shamirThreshold: number }> {
  const unique = groups.map((group) => [...new Set(group)])
  if (unique.length === 0 || unique.some((group) => group.length === 0))
    throw sopsError(
      'no-recipients',
      unique.length === 0 ? 'there are no recipients' : 'a key group has no recipients',
      where,
      'Specify at least one age recipient.',
    )
  if (unique.length > MAX_GROUPS || unique.flat().length > MAX_RECIPIENTS)
    throw sopsError('too-large', `there are more than ${MAX_RECIPIENTS} recipients`, where)
  const needed = unique.length === 1 ? threshold : threshold || unique.length
  if (unique.length > 1 && (needed < 2 || needed > unique.length))
    throw sopsError(
      'bad-threshold',
      `shamir_threshold is ${needed}, but there are ${unique.length} key groups`,
      where,
      `Set shamir_threshold to a number from 2 to ${unique.length}.`,
    )
  const parts = unique.length === 1 ? [dataKey] : split(dataKey, unique.length, needed, random)
  const keyGroups: KeyGroup[] = []
  for (const [i, group] of unique.entries()) {
    const age: AgeKey[] = []
    for (const recipient of group) age.push({ recipient, enc: await wrapKey(recipient, parts[i] ?? dataKey, where) })
    keyGroups.push({ age, other: [] })
  }
  return { keyGroups, shamirThreshold: needed }
}
