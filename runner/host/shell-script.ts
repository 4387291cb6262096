import { readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { EXIT } from './exit-status.ts'

/** Defined by the bundler: a JSON object of path → text. Not defined in a checkout. */
declare const BUNDLED_SHELL_SCRIPTS: string | undefined

const bundled =
  typeof BUNDLED_SHELL_SCRIPTS === 'string'
    ? (JSON.parse(BUNDLED_SHELL_SCRIPTS) as Readonly<Record<string, string>>)
    : undefined

/** Only leading comments are dropped. Further down, a `#` line could be part of a string or a here-document. */
const HEADER = /^(?:#.*\n|\n)+/
const INCLUDE = /^ *source (\S+\.sh)$/gm
const EXIT_STATUS = /"\$EXIT_(\w+)"|\$\{?EXIT_(\w+)\}?/g

const exitStatuses = new Map<string, number>(Object.entries(EXIT))

/**
 * Loads a shell script that runs on hosts: from disk in a checkout, from the bundle in an installed package.
 *
 * - A line that holds only `source ./other.sh` is replaced by that script. The path is relative to the including file.
 * - `"$EXIT_NAME"` is replaced by the number in {@link EXIT}.
 * - The header comment is dropped.
 * @param path - Relative to `runner/`, such as `host/scripts/guard.sh`.
 */
export function shellScript(path: `${string}.sh`): string {
  return expandScript(path, readScript)
}

/** Expands the script at `path` as {@link shellScript} does, reading each file with `read`. */
export function expandScript(path: string, read: (path: string) => string): string {
  return read(path)
    .replace(HEADER, '')
    .replaceAll(EXIT_STATUS, (_, quoted: string | undefined, bare: string) => {
      const status = exitStatuses.get(quoted ?? bare)
      if (status === undefined) throw new Error(`runner/${path} uses the unknown exit status EXIT_${quoted ?? bare}.`)
      return String(status)
    })
    .replaceAll(INCLUDE, (_, included: string) => expandScript(posix.join(posix.dirname(path), included), read))
}

function readScript(path: string): string {
  const text = bundled === undefined ? readFileSync(join(import.meta.dirname, '..', path), 'utf8') : bundled[path]
  if (text === undefined) throw new Error(`The bundle has no script runner/${path}.`)
  return text
}
