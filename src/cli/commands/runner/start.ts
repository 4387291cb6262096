import { findRepositoryRoot } from '../../../forge/local/working-copy.ts'
import { workFolder } from '../../workspace/clusters.ts'
import type { CommandSpec } from '../../command.ts'
import { needRunnerConfig } from '../../workspace/runner-file.ts'
import { serviceLog } from '../../output/service-log.ts'

export const runnerStart: CommandSpec<unknown> = {
  details:
    'Outbound connections only. Stops after SIGTERM or Ctrl-C; running steps end first. A file named `stop` in the state folder keeps it from starting anything.',
  output: 'the log, one JSON document per line, as without a terminal',
  exits: { 0: 'stopped when asked', 1: 'not enrolled, at work already, or runner.yaml has mistakes' },
  async run({ globals, terminal }) {
    const { root } = await findRepositoryRoot(workFolder(globals, terminal))
    const config = await needRunnerConfig(root, globals, terminal)
    const { startRunner } = await import('../../../../runner/agent/start.ts')
    await startRunner(config.file, serviceLog(terminal, globals.json), terminal.interrupted)
    return 0
  },
}
