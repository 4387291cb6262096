import { readFileSync } from 'node:fs'
import { join } from 'node:path'

/** Defined by the bundler: a JSON object of path → text. Not defined in a checkout. */
declare const BUNDLED_SHELL_SCRIPTS: string | undefined

const bundled =
  typeof BUNDLED_SHELL_SCRIPTS === 'string'
    ? (JSON.parse(BUNDLED_SHELL_SCRIPTS) as Readonly<Record<string, string>>)
    : undefined

/**
 * Loads a shell script that runs on hosts: from disk in a checkout, from the bundle in an installed package.
 * A ShellCheck directive on the first line is replaced by an empty line.
 * @param path - Relative to `runner/`, such as `host/updates.sh`.
 */
export function shellScript(path: `${string}.sh`): string {
  const text = bundled === undefined ? readFileSync(join(import.meta.dirname, '..', path), 'utf8') : bundled[path]
  if (text === undefined) throw new Error(`The bundle has no script runner/${path}.`)
  return text.replace(/^# shellcheck .*/, '')
}
