import { readFileSync, statSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { Problem } from '../../core/base/problem.ts'
import {
  decryptIdentityFile,
  isEncryptedIdentityFile,
  parseIdentities,
  unwrapper,
  type Identity,
  type IdentitySource,
} from '../../secrets/sops/recipient.ts'
import type { Terminal } from '../terminal/terminal.ts'
import { runKeyCommand } from './key-command.ts'
import { isProtectedSshKey, isSshKeyOf, unlockSshKey } from './protected-keys.ts'

type Environment = Readonly<Record<string, string | undefined>>

/** Key files have a few hundred bytes. */
const MAX_KEY_FILE_BYTES = 64 * 1024

/**
 * The default age identity file, shared with SOPS: `$XDG_CONFIG_HOME/sops/age/keys.txt`, or the platform's equivalent.
 */
export function identityFile(env: Environment, platform: string = process.platform): string | undefined {
  const config = env[platform === 'win32' ? 'APPDATA' : 'XDG_CONFIG_HOME'] ?? ''
  if (config !== '') return join(config, 'sops', 'age', 'keys.txt')
  const home = env['HOME'] ?? ''
  if (home === '') return undefined
  const directory = platform === 'darwin' ? join('Library', 'Application Support') : '.config'
  return join(home, directory, 'sops', 'age', 'keys.txt')
}

/** A key file that needs a passphrase. */
interface LockedKey {
  readonly location: string
  fits(recipient: string): boolean
  unlock(passphrase: string): Promise<string | undefined>
}

const KEY_COMMANDS = ['SOPS_AGE_SSH_PRIVATE_KEY_CMD', 'SOPS_AGE_KEY_CMD']

/**
 * The identities from the sources that sops reads. As there, a source that fails matters only if no other one decrypts
 * the file. Commands are run and passphrases are requested only then, and once each.
 * @see https://github.com/getsops/sops/blob/main/age/keysource.go
 */
export class Keyring implements IdentitySource {
  /** The identities that need neither a command nor a passphrase. */
  readonly identities: readonly Identity[]
  readonly problems: Problem[] = []
  readonly #terminal: Pick<Terminal, 'environment' | 'cwd' | 'interactive' | 'askSecret'>
  readonly #locked = new Map<string, LockedKey>()
  readonly #unlocked = new Map<string, readonly Identity[]>()
  readonly #commanded = new Map<string, readonly Identity[]>()

  constructor(terminal: Pick<Terminal, 'environment' | 'cwd' | 'interactive' | 'askSecret'>) {
    this.#terminal = terminal
    const { environment: env, cwd } = terminal
    const fromVariable = (variable: string): readonly Identity[] => {
      const path = env[variable] ?? ''
      return path === '' ? [] : this.#load(path, () => readConfiguredFile(resolve(cwd, path), variable))
    }
    const fromDefault = (path: string | undefined): readonly Identity[] =>
      path === undefined ? [] : this.#load(path, () => readIfExists(path) ?? Buffer.of())
    const home = env['HOME'] ?? ''
    const found = [
      ...fromVariable('SOPS_AGE_SSH_PRIVATE_KEY_FILE'),
      ...fromDefault(home === '' ? undefined : join(home, '.ssh', 'id_ed25519')),
      ...this.#load('SOPS_AGE_KEY', () => Buffer.from(env['SOPS_AGE_KEY'] ?? '')),
      ...fromVariable('SOPS_AGE_KEY_FILE'),
      ...fromDefault(identityFile(env)),
    ]
    this.identities = [...new Set(found)]
  }

  async *identitiesFor(recipients: readonly string[]): AsyncGenerator<readonly Identity[]> {
    // What worked for an earlier file costs nothing.
    yield* [...this.#commanded.values(), ...this.#unlocked.values()]
    for (const variable of KEY_COMMANDS.filter((name) => (this.#terminal.environment[name] ?? '') !== ''))
      for (const recipient of recipients.filter((one) => !this.#commanded.has(`${variable} ${one}`))) {
        const found = this.#load(variable, () => runKeyCommand(variable, recipient, this.#terminal))
        this.#commanded.set(`${variable} ${recipient}`, found)
        yield found
      }
    for (const [content, key] of this.#locked) {
      if (this.#unlocked.has(content) || !recipients.some((recipient) => key.fits(recipient))) continue
      const found = await this.#unlock(key)
      this.#unlocked.set(content, found)
      yield found
    }
  }

  #load(location: string, read: () => Buffer): readonly Identity[] {
    try {
      const bytes = read()
      const text = bytes.toString('utf8')
      if (isEncryptedIdentityFile(text))
        this.#locked.set(text, { location, fits: () => true, unlock: (word) => decryptIdentityFile(bytes, word) })
      else if (isProtectedSshKey(text))
        this.#locked.set(text, {
          location,
          fits: (one) => isSshKeyOf(text, one),
          unlock: (word) => unlockSshKey(text, word),
        })
      else {
        const identities = parseIdentities(text, { file: location })
        // Throws for a corrupt key, which must not disable the other sources.
        unwrapper(identities, { file: location })
        return identities
      }
    } catch (error) {
      if (!(error instanceof Problem)) throw error
      this.problems.push(error)
    }
    return []
  }

  async #unlock(key: LockedKey): Promise<readonly Identity[]> {
    const { location } = key
    const { interactive } = this.#terminal
    const text = interactive
      ? await key.unlock(await this.#terminal.askSecret(`Passphrase for ${location}: `))
      : undefined
    if (text !== undefined) return this.#load(location, () => Buffer.from(text))
    this.problems.push(
      new Problem({
        code: 'sops.bad-identity',
        what: interactive
          ? 'the passphrase is wrong'
          : 'the key needs a passphrase, and there is no terminal to ask on',
        where: location,
        remedy: interactive
          ? 'Run the command again.'
          : 'Run the command in a terminal, with -o FILE instead of a redirection, or set SOPS_AGE_KEY_CMD.',
        retry: 'never',
      }),
    )
    return []
  }
}

/** True if other users can access the key file. Always false on Windows, which has no mode bits. */
export function isExposed(path: string): boolean {
  const found = statSync(path, { throwIfNoEntry: false })
  return found !== undefined && process.platform !== 'win32' && (found.mode & 0o077) !== 0
}

function readConfiguredFile(path: string, variable: string): Buffer {
  const text = readIfExists(path)
  if (text !== undefined) return text
  throw new Problem({
    code: 'sops.bad-identity',
    what: `${variable} points to a missing or unreadable file`,
    where: path,
    remedy: `Fix the path in ${variable}, or unset it.`,
    retry: 'never',
  })
}

function readIfExists(path: string): Buffer | undefined {
  try {
    const text = readFileSync(path)
    return text.length > MAX_KEY_FILE_BYTES ? undefined : text
  } catch {
    return undefined
  }
}
