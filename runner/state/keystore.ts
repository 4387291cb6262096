import { randomUUID } from 'node:crypto'
import {
  chmodSync,
  closeSync,
  existsSync,
  fsyncSync,
  linkSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeSync,
} from 'node:fs'
import { dirname, join, normalize, sep } from 'node:path'
import { assertFormat, FORMAT_VERSIONS } from '../../src/core/model/format-version.ts'
import { Problem } from '../../src/core/base/problem.ts'
import type { KeyType } from '../../src/core/spec/key-type.ts'
import type { SshKeyPair } from '../../src/secrets/ssh-key.ts'
import { newSshKeyOfType, readAnySshKey } from '../../src/secrets/ssh-key-of-type.ts'
import { isPresent } from './presence.ts'

/**
 * Stores the runner's secrets as files owned by its user: directories 0700, files 0600, written atomically. Only public
 * keys ever leave the LAN.
 */
export interface Keystore {
  readonly directory: string
  /** Returns `undefined` if the file does not exist, and throws if that cannot be determined. */
  read(name: string): string | undefined
  /** Replaces a file atomically and durably. */
  write(name: string, text: string): void
  remove(name: string): void
  /** Reads a file, creating it first if it does not exist. Concurrent processes get the same content. */
  readOrCreate(name: string, create: () => Promise<string>): Promise<string>
  /**
   * Reads or generates an OpenSSH key pair, stored as `name` and `name.pub`.
   * @param type - The type to generate. An existing pair may have another type.
   */
  sshKey(name: string, comment: string, type?: KeyType): Promise<SshKeyPair>
  /** The path of a file, for commands such as ssh. */
  path(name: string): string
}

/** Holds the format version of the whole state directory. Version 1 has no such file. */
const FORMAT_FILE = 'format'

/** @throws Problem `format.too-new` if a newer release has written to the directory; nothing in it is changed. */
export function fileKeystore(directory: string): Keystore {
  const formatFile = join(directory, FORMAT_FILE)
  const readFormat = (): number => {
    const marker = existsSync(formatFile) ? readFileSync(formatFile, 'utf8').trim() : '1'
    assertFormat('runner', marker, formatFile)
    return Number(marker)
  }
  readFormat()
  // The first write creates the directory, because a read-only command may run as a different user than the runner.
  if (((statSync(directory, { throwIfNoEntry: false })?.mode ?? 0) & 0o077) !== 0) chmodSync(directory, 0o700)
  const path = (name: string): string => {
    const full = normalize(join(directory, name))
    if (!full.startsWith(directory + sep))
      throw new Problem({ code: 'runner.keystore-name', what: `"${name}" is outside the keystore`, retry: 'never' })
    return full
  }
  const prepare = (name: string): string => {
    const full = path(name)
    // Created separately, so that an error names this directory and not a subdirectory.
    mkdirSync(directory, { recursive: true, mode: 0o700 })
    // Under sudo the marker would belong to root, and the runner could not read it.
    if (readFormat() < FORMAT_VERSIONS.runner && statSync(directory).uid === (process.getuid?.() ?? 0))
      renameSync(stage(formatFile, `${FORMAT_VERSIONS.runner}\n`), formatFile)
    mkdirSync(dirname(full), { recursive: true, mode: 0o700 })
    return full
  }
  /** Writes a new file beside the target and syncs it; the caller puts it in place. */
  const stage = (target: string, text: string): string => {
    const staged = `${target}.${randomUUID()}.new`
    try {
      const fd = openSync(staged, 'wx', 0o600)
      try {
        const content = Buffer.from(text)
        let at = 0
        // On a nearly full disk, one call writes only part of the content and the next reports the error.
        while (at < content.length) at += writeSync(fd, content, at)
        fsyncSync(fd)
      } finally {
        closeSync(fd)
      }
    } catch (error) {
      rmSync(staged, { force: true })
      throw error
    }
    return staged
  }
  const read = (name: string): string | undefined =>
    isPresent(path(name)) ? readFileSync(path(name), 'utf8') : undefined
  return {
    directory,
    path,
    read,
    write(name, text) {
      const target = prepare(name)
      renameSync(stage(target, text), target)
      syncDirectory(dirname(target))
    },
    remove: (name) => rmSync(path(name), { force: true }),
    async readOrCreate(name, create) {
      const present = read(name)
      if (present !== undefined) return present
      const target = prepare(name)
      const staged = stage(target, await create())
      try {
        // The link fails if another process created the file first. Its content then wins.
        linkSync(staged, target)
        syncDirectory(dirname(target))
      } catch (error) {
        if (!isExisting(error)) throw error
      } finally {
        rmSync(staged, { force: true })
      }
      return readFileSync(target, 'utf8')
    },
    async sshKey(name, comment, type = 'ed25519') {
      const privateKey = await this.readOrCreate(name, async () => (await newSshKeyOfType(type, comment)).privateKey)
      const pair = await readAnySshKey(privateKey)
      // SSH offers the key in the .pub file, so a stale one from another pair would be rejected.
      const publicKeyLine = `${pair.publicKey}\n`
      if (read(`${name}.pub`) !== publicKeyLine) this.write(`${name}.pub`, publicKeyLine)
      return { privateKey: pair.privateKey, publicKey: pair.publicKey }
    },
  }
}

function isExisting(error: unknown): boolean {
  return error instanceof Error && 'code' in error && error.code === 'EEXIST'
}

function syncDirectory(directory: string): void {
  const fd = openSync(directory, 'r')
  try {
    fsyncSync(fd)
  } finally {
    closeSync(fd)
  }
}
