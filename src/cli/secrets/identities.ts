import { lstatSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Problem } from '../../core/problem.ts'
import { parseIdentities, type Identity } from '../../secrets/sops/recipient.ts'

type Environment = Readonly<Record<string, string | undefined>>

/** Key files have a few hundred bytes. */
const MAX_KEY_FILE_BYTES = 64 * 1024

/**
 * Where SOPS and Slipway keep a person's age identities: `$XDG_CONFIG_HOME/sops/age/keys.txt`, else the place that the
 * system has for it.
 */
export function identityFile(env: Environment, platform: string = process.platform): string | undefined {
  const config = env['XDG_CONFIG_HOME'] ?? ''
  if (config !== '') return join(config, 'sops', 'age', 'keys.txt')
  const home = env['HOME'] ?? ''
  if (home === '') return undefined
  const folder = platform === 'darwin' ? join('Library', 'Application Support') : '.config'
  return join(home, folder, 'sops', 'age', 'keys.txt')
}

/**
 * The identities at hand, from the places that `sops` looks at and in its order: SOPS_AGE_SSH_PRIVATE_KEY_FILE or
 * `~/.ssh/id_ed25519`, SOPS_AGE_KEY, SOPS_AGE_KEY_FILE, and the default file.
 * @throws Problem `sops.bad-identity` for what was named and cannot be read; what is only in a usual place and cannot is passed over.
 */
export function readIdentities(env: Environment): readonly Identity[] {
  const found: Identity[] = []
  const ssh = env['SOPS_AGE_SSH_PRIVATE_KEY_FILE'] ?? ''
  if (ssh !== '') found.push(...parseIdentities(readNamed(ssh, 'SOPS_AGE_SSH_PRIVATE_KEY_FILE'), { file: ssh }))
  else if ((env['HOME'] ?? '') !== '') {
    const text = readIfThere(join(env['HOME'] ?? '', '.ssh', 'id_ed25519'))
    // With a passphrase it opens nothing here; the bcrypt of it is in clear at a fixed place.
    if (text?.includes('OPENSSH PRIVATE KEY') === true && !hasPassphrase(text)) found.push(text)
  }
  const given = env['SOPS_AGE_KEY'] ?? ''
  if (given !== '') found.push(...parseIdentities(given, { file: 'SOPS_AGE_KEY' }))
  const named = env['SOPS_AGE_KEY_FILE'] ?? ''
  if (named !== '') found.push(...parseIdentities(readNamed(named, 'SOPS_AGE_KEY_FILE'), { file: named }))
  const usual = identityFile(env)
  const text = usual === undefined ? undefined : readIfThere(usual)
  if (usual !== undefined && text !== undefined) found.push(...parseIdentities(text, { file: usual }))
  return [...new Set(found)]
}

/** Whether other accounts of the machine can read a key file. Windows has no such bits. */
export function isExposed(path: string): boolean {
  const found = lstatSync(path, { throwIfNoEntry: false })
  return found !== undefined && process.platform !== 'win32' && (found.mode & 0o077) !== 0
}

function readNamed(path: string, variable: string): string {
  const text = readIfThere(path)
  if (text !== undefined) return text
  throw new Problem({
    code: 'sops.bad-identity',
    what: `${variable} points to a missing or unreadable file`,
    where: path,
    remedy: `Fix the path in ${variable}, or unset it.`,
    retry: 'never',
  })
}

function readIfThere(path: string): string | undefined {
  try {
    const text = readFileSync(path)
    return text.length > MAX_KEY_FILE_BYTES ? undefined : text.toString('utf8')
  } catch {
    return undefined
  }
}

/** The cipher's name follows the magic of an OpenSSH key; `none` means that there is no passphrase. */
function hasPassphrase(file: string): boolean {
  const bytes = Buffer.from(file.replace(/-----[^\n]*-----/g, '').replace(/\s/g, ''), 'base64')
  const start = 'openssh-key-v1\0'.length + 4
  return bytes.subarray(start, start + 4).toString('latin1') !== 'none'
}
