import { withApp } from '../../session/app-session.ts'
import type { CommandSpec } from '../../command.ts'

export const tokenCreate: CommandSpec<{ readonly repo?: readonly string[]; readonly database?: string }> = {
  options: [
    ['--repo <owner/name...>', 'Repositories that the runner may work for'],
    ['--database <file>', "Path to the app's database (default: SLIPWAY_DATABASE)"],
  ],
  details:
    "Run this on the app's host, with the app's settings. The token is shown once, is valid for one hour and enrols one runner. Only its hash is stored.",
  output: '{ token: string, expiresAt: string, repositories: string[] }',
  exits: { 0: 'the token was printed to standard output', 1: 'error' },
  async run({ options, terminal, print, printError, json }) {
    const { createToken } = await import('../../../app/runner-api/enroll-runner.ts')
    const { findRepositories } = await import('../../../app/repository/find-repositories.ts')
    const names = options.repo ?? []
    return withApp(options.database, terminal, async (app) => {
      // A token covers only the named repositories. Naming none never means all.
      const repositories = names.length === 0 ? [] : await findRepositories(app, names)
      const { token, expiresAt } = await createToken(app, repositories)
      print(`${token}\n`)
      printError(`Valid until ${expiresAt} for one runner of ${names.join(', ')}.\n`)
      printError('Next, on the runner: slipway runner enroll --app URL --name NAME --token-file FILE\n')
      json({ token, expiresAt, repositories: names })
      return 0
    })
  },
}
