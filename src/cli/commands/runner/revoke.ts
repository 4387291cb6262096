import { ADMIN_OPTIONS, type AdminOptions, callAdmin } from '../../session/admin.ts'
import { withUpSettings } from '../../session/up-settings.ts'
import type { CommandSpec } from '../../command.ts'

export const runnerRevoke: CommandSpec<AdminOptions> = {
  arguments: '<runner>',
  argumentText: 'Runner name',
  options: ADMIN_OPTIONS,
  details: "The runner's read-only deploy key is not deleted. Remove it in the repository's settings.",
  output: '{ runner: string, revoked: boolean }',
  exits: { 0: 'the runner is revoked', 1: 'error' },
  async run(call) {
    const { options, args, terminal, print, json } = await withUpSettings(call)
    const runner = args[0] ?? ''
    const { revoked } = await callAdmin({ options, terminal }, 'revoke-runner', { runner })
    print(revoked ? `✔ Revoked ${runner}.\n` : `✔ ${runner} was already revoked.\n`)
    print(`Next: remove the deploy key "slipway runner ${runner}" in the repository's settings.\n`)
    json({ runner, revoked })
    return 0
  },
}
