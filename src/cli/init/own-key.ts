import { existsSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { resolvePath } from '../resolve-path.ts'
import { invalidOption } from './invalid-option.ts'

/** OpenSSH's default identities, in order of preference. */
const DEFAULT_FILES = ['id_ed25519.pub', 'id_ecdsa.pub', 'id_ed25519_sk.pub', 'id_ecdsa_sk.pub', 'id_rsa.pub']
const MAX_BYTES = 16 * 1024
const PUBLIC_KEY =
  /^((?:sk-)?(?:ssh-ed25519|ssh-rsa|ecdsa-sha2-nistp\d+)(?:@openssh\.com)?)\s+([A-Za-z0-9+/]+=*)(?:\s|$)/

/**
 * The user's public SSH key. Its comment is dropped, because it often holds an email address.
 * @param given - The value of `--ssh-key`: a file, or `none`. For a private key, the `.pub` file beside it is read.
 */
export function ownPublicKey(
  given: string | undefined,
  cwd: string,
  home: string | undefined,
): { readonly file: string; readonly key: string } | undefined {
  if (given === 'none') return undefined
  if (given === undefined)
    return home === undefined ? undefined : firstKey(DEFAULT_FILES.map((name) => join(home, '.ssh', name)))
  const file = resolvePath(given, cwd, home)
  const found = firstKey([`${file}.pub`, file])
  if (found !== undefined) return found
  // Do not echo the value: it may be a private key, passed by mistake.
  throw invalidOption(
    'the value of --ssh-key is not a file with a public SSH key',
    'Pass a file such as ~/.ssh/id_ed25519.pub, or `none`.',
  )
}

function firstKey(files: readonly string[]): { readonly file: string; readonly key: string } | undefined {
  for (const file of files) {
    if (!existsSync(file) || !statSync(file).isFile() || statSync(file).size > MAX_BYTES) continue
    const [, type, data] = PUBLIC_KEY.exec(readFileSync(file, 'utf8').trim()) ?? []
    if (type !== undefined) return { file, key: `${type} ${data}` }
  }
  return undefined
}
