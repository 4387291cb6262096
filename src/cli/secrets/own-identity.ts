import { appendFileSync, chmodSync, existsSync, mkdirSync, readFileSync, statSync } from 'node:fs'
import { dirname } from 'node:path'
import { Problem } from '../../core/base/problem.ts'
import { ageRecipient, newAgeKey, newHybridAgeKey } from '../../secrets/age.ts'
import { type Identity, isEncryptedIdentityFile, parseIdentities } from '../../secrets/sops/recipient.ts'
import { isExposed } from './identities.ts'

/** A name that is safe in a comment of `.sops.yaml`. */
export const RECIPIENT_NAME = /^[\w.@ -]{1,40}$/

/** The recipients of those identities that are native age keys. */
export function recipientsOf(identities: readonly Identity[]): Promise<readonly string[]> {
  return Promise.all(identities.filter((one) => one.toUpperCase().startsWith('AGE-SECRET-KEY-')).map(ageRecipient))
}

/**
 * Returns the recipient of the first identity in a key file, and appends an identity if there is none.
 * @param options - `except` lists recipients that do not count.
 * @throws Problem `secrets.identity`, `sops.bad-identity` if the file holds anything but plain age identities.
 */
export async function ensureIdentity(
  file: string,
  { hybrid = false, except = [] }: { readonly hybrid?: boolean; readonly except?: readonly string[] },
): Promise<{ readonly recipient: string; readonly made: boolean }> {
  const unusable = (what: string): Problem =>
    new Problem({
      code: 'secrets.identity',
      what,
      where: file,
      remedy: 'Move it, or set SOPS_AGE_KEY_FILE to another path.',
      retry: 'never',
    })
  const exists = existsSync(file)
  if (exists && !statSync(file).isFile()) throw unusable('the identity path is not a regular file')
  const before = exists ? readFileSync(file, 'utf8') : ''
  // Appending a line would make such a file unreadable.
  if (isEncryptedIdentityFile(before) || before.trimStart().startsWith('-----BEGIN'))
    throw unusable('the identity file is encrypted or holds an SSH key')
  const present = (await recipientsOf(parseIdentities(before, { file }))).find((one) => !except.includes(one))
  if (present !== undefined) return { recipient: present, made: false }
  const pair = hybrid ? await newHybridAgeKey() : await newAgeKey()
  mkdirSync(dirname(file), { recursive: true, mode: 0o700 })
  if (exists) chmodSync(file, 0o600)
  const separator = before === '' || before.endsWith('\n') ? '' : '\n'
  appendFileSync(file, `${separator}# public key: ${pair.recipient}\n${pair.identity}\n`, { mode: 0o600 })
  return { recipient: pair.recipient, made: true }
}

/** Makes a key file private. Returns a warning if it was not. */
export function restrictIdentityFile(file: string): string | undefined {
  if (!isExposed(file)) return undefined
  chmodSync(file, 0o600)
  return `${file} was readable by other users. Its mode is now 0600. If others use this machine, generate a new identity.`
}
