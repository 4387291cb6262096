import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { validatedStore } from '../../app/state/validated-store.ts'
import { Problem } from '../../core/model/problem.ts'
import { visible } from '../../core/report/escape.ts'
import { sqliteStore, type SqliteStore } from '../../store/sqlite.ts'
import type { Terminal } from '../output/terminal.ts'

/** The `--database` option of commands that read the app's database. */
export const DATABASE_OPTION = ['--database <file>', "Path to the app's database (default: SLIPWAY_DATABASE)"] as const

/** True if a command should use the app's database rather than the local state of `slipway apply`. */
export function hasAppDatabase(given: string | undefined, terminal: Terminal): boolean {
  return (given ?? terminal.environment['SLIPWAY_DATABASE'] ?? '') !== ''
}

/**
 * Opens the app's database on this machine. The app may be running.
 * @throws Problem `cli.database` if no path is configured or the file does not exist. It is never created here.
 */
export function openDatabase(given: string | undefined, terminal: Terminal): SqliteStore {
  const name = given ?? terminal.environment['SLIPWAY_DATABASE']
  const file = name === undefined || name === '' ? undefined : resolve(terminal.cwd, name)
  if (file !== undefined && existsSync(file)) {
    const store = sqliteStore(file)
    const log = { error: (message: string) => terminal.err(`warning: ${visible(message)}\n`) }
    return { ...validatedStore(store, log), close: () => store.close() }
  }
  throw new Problem({
    code: 'cli.database',
    what: file === undefined ? 'no app database is configured' : `database ${file} does not exist`,
    remedy: "Run this on the app's host, and pass --database FILE or set SLIPWAY_DATABASE.",
    retry: 'never',
  })
}
