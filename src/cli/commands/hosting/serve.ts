import { once } from 'node:events'
import type { CommandSpec } from '../../command.ts'
import { serviceLog } from '../../output/service-log.ts'

export const serve: CommandSpec<unknown> = {
  details: 'Reads its settings from environment variables only. Runs until it receives SIGTERM or Ctrl-C.',
  output: 'the log, one JSON document per line (also the default without a terminal)',
  exits: { 0: 'stopped by a signal', 1: 'a setting is missing or invalid, or the port is in use' },
  async run({ globals, terminal }) {
    const { readConfig, secretsOf } = await import('../../../entry/config.ts')
    const { serve: start } = await import('../../../entry/node.ts')
    const config = readConfig(terminal.environment)
    // Reading this installs the signal handlers. Do it before starting, so that a signal shuts down gracefully.
    const { interrupted } = terminal
    const serving = await start(config, serviceLog(terminal, globals.json, secretsOf(config)))
    if (!interrupted.aborted) await once(interrupted, 'abort')
    await serving.stop()
    return 0
  },
}
