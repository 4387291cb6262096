import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { isPostgresUrl } from '../../../store/location.ts'
import type { CommandSpec } from '../../command.ts'
import { databaseLocation, databaseProblem } from '../../session/database-location.ts'
import { readSetting } from '../../session/read-setting.ts'

export const databaseMigrate: CommandSpec<unknown> = {
  arguments: '<file>',
  argumentText: "The app's SQLite file",
  details:
    'Stop the app first. The target is the `postgres://` URL in `SLIPWAY_DATABASE` or `SLIPWAY_DATABASE_FILE`, and must hold no Slipway data. All documents and pending tasks are copied and read back in one transaction. The SQLite file is kept.',
  output: '{ target: string, documents: number, tasks: number }',
  exits: { 0: 'everything was copied and verified', 1: 'error; nothing was copied' },
  async run({ args, terminal, print, printError, json }) {
    if (!isPostgresUrl(readSetting('SLIPWAY_DATABASE', terminal) ?? ''))
      throw databaseProblem(
        'the target is not a PostgreSQL database',
        'Set SLIPWAY_DATABASE or SLIPWAY_DATABASE_FILE to the postgres:// URL that the app will use.',
      )
    const file = resolve(terminal.cwd, args[0] ?? '')
    if (!existsSync(file))
      throw databaseProblem('the SQLite file does not exist', "Pass the path that the app's SLIPWAY_DATABASE had.")
    const { migrateToPostgres } = await import('../../../store/postgres/migrate.ts')
    const log = { error: (message: string) => printError(`warning: ${message}\n`) }
    const { target, documents, tasks } = await migrateToPostgres(file, databaseLocation(undefined, terminal), log)
    print(`✔ Copied and verified ${documents} documents and ${tasks} pending tasks in ${target}.\n`)
    print(`Next: start the app with the same SLIPWAY_DATABASE. ${file} was kept as a backup.\n`)
    json({ target, documents, tasks })
    return 0
  },
}
