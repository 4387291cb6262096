import { revokeRunner } from '../../../app/runner-api/enroll-runner.ts'
import { runnerStatus } from '../../../app/state/status.ts'
import { Problem } from '../../../core/model/problem.ts'
import { DATABASE_OPTION, openDatabase } from '../../session/app-database.ts'
import type { CommandSpec } from '../../command.ts'

export const runnerRevoke: CommandSpec<{ readonly database?: string }> = {
  arguments: '<runner>',
  argumentText: 'Runner name',
  options: [DATABASE_OPTION],
  details: "The runner's read-only deploy key is not deleted. Remove it on GitHub or GitLab.",
  output: '{ runner: string, revoked: boolean }',
  exits: { 0: 'the runner is revoked', 1: 'error' },
  async run({ options, args, terminal, print, json }) {
    const runner = args[0] ?? ''
    const store = openDatabase(options.database, terminal)
    try {
      const known = (await runnerStatus({ store })).map(({ id }) => id)
      if (!known.includes(runner))
        throw new Problem({
          code: 'runner.unknown',
          what: `runner "${runner}" not found`,
          remedy: known.length === 0 ? 'No runner has enrolled yet.' : `Enrolled runners: ${known.join(', ')}.`,
          retry: 'never',
        })
      const revoked = await revokeRunner({ store }, runner)
      print(revoked ? `✔ Revoked ${runner}.\n` : `✔ ${runner} was already revoked.\n`)
      print(`Next: remove the deploy key "slipway runner ${runner}" on GitHub or GitLab.\n`)
      json({ runner, revoked })
      return 0
    } finally {
      store.close()
    }
  },
}
