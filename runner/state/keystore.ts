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
import { Problem } from '../../src/core/model/problem.ts'
import type { KeyType } from '../../src/core/rotation/key-type.ts'
import type { SshKeyPair } from '../../src/secrets/ssh-key.ts'
import { newSshKeyOfType, readAnySshKey } from '../../src/secrets/ssh-key-of-type.ts'

/**
 * The runner's secrets as files of its own user: folders 0700, files 0600, written whole or not at all. Nothing in here
 * leaves the LAN; what others need of it are public halves.
 */
export interface Keystore {
  readonly folder: string
  /** Text of a file, `undefined` when there is none. */
  read(name: string): string | undefined
  /** Replaces a file in one step; survives a power loss. */
  write(name: string, text: string): void
  remove(name: string): void
  /**
   * The text of a file, made and written first when there is none. Two processes that ask at once get the same text.
   */
  readOrMake(name: string, make: () => Promise<string>): Promise<string>
  /**
   * An OpenSSH pair under `name` and `name.pub`.
   * @param type - Of the one that is made when there is none; one that is there may be of another.
   */
  sshKey(name: string, comment: string, type?: KeyType): Promise<SshKeyPair>
  /** Path of a file for programs that want one (ssh). */
  path(name: string): string
}

/** Holds the format version of the whole state directory. Version 1 has no such file. */
const FORMAT_FILE = 'format'

/** @throws Problem `format.too-new` if a newer release has written to the directory; nothing in it is changed. */
export function fileKeystore(folder: string): Keystore {
  const formatFile = join(folder, FORMAT_FILE)
  const readFormat = (): number => {
    const marker = existsSync(formatFile) ? readFileSync(formatFile, 'utf8').trim() : '1'
    assertFormat('runner', marker, formatFile)
    return Number(marker)
  }
  readFormat()
  // Made by the first write: whoever only looks may be another user than the one who works with it.
  if (((statSync(folder, { throwIfNoEntry: false })?.mode ?? 0) & 0o077) !== 0) chmodSync(folder, 0o700)
  const path = (name: string): string => {
    const full = normalize(join(folder, name))
    if (!full.startsWith(folder + sep))
      throw new Problem({ code: 'runner.keystore-name', what: `"${name}" leaves the keystore`, retry: 'never' })
    return full
  }
  const prepare = (name: string): string => {
    const full = path(name)
    // By itself, so that an error names this folder and not one in it.
    mkdirSync(folder, { recursive: true, mode: 0o700 })
    // Under sudo the marker would belong to root, and the runner could not read it.
    if (readFormat() < FORMAT_VERSIONS.runner && statSync(folder).uid === (process.getuid?.() ?? 0))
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
        // On a disk that is nearly full one call writes a part; the next one says why.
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
    existsSync(path(name)) ? readFileSync(path(name), 'utf8') : undefined
  return {
    folder,
    path,
    read,
    write(name, text) {
      const target = prepare(name)
      renameSync(stage(target, text), target)
      syncFolder(dirname(target))
    },
    remove: (name) => rmSync(path(name), { force: true }),
    async readOrMake(name, make) {
      const present = read(name)
      if (present !== undefined) return present
      const target = prepare(name)
      const staged = stage(target, await make())
      try {
        // A link fails when somebody else was first; then theirs counts.
        linkSync(staged, target)
        syncFolder(dirname(target))
      } catch (error) {
        if (!isExisting(error)) throw error
      } finally {
        rmSync(staged, { force: true })
      }
      return readFileSync(target, 'utf8')
    },
    async sshKey(name, comment, type = 'ed25519') {
      const privateKey = await this.readOrMake(name, async () => (await newSshKeyOfType(type, comment)).privateKey)
      const pair = await readAnySshKey(privateKey)
      // Programs offer what it says: one that another pair has left would be refused.
      const half = `${pair.publicKey}\n`
      if (read(`${name}.pub`) !== half) this.write(`${name}.pub`, half)
      return { privateKey: pair.privateKey, publicKey: pair.publicKey }
    },
  }
}

function isExisting(error: unknown): boolean {
  return error instanceof Error && 'code' in error && error.code === 'EEXIST'
}

function syncFolder(folder: string): void {
  const fd = openSync(folder, 'r')
  try {
    fsyncSync(fd)
  } finally {
    closeSync(fd)
  }
}
