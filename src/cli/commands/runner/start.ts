import { findConfigRoot } from '../../workspace/clusters.ts'
import type { CommandSpec } from '../../command.ts'
import { requireRunnerConfig } from '../../workspace/runner-file.ts'
import { serviceLog } from '../../output/service-log.ts'
import { type RunnerConfig, startRunner } from '../../../../runner/index.ts'

export const runnerStart: CommandSpec<unknown> = {
  details:
    'Makes outbound connections only. On SIGTERM or Ctrl-C, it interrupts the running steps and exits, and their job resumes at the next start. While a file named `stop` exists in the state directory, it starts no new work.',
  output: 'the log, one JSON document per line (also the default without a terminal)',
  exits: { 0: 'stopped by a signal', 1: 'not enrolled, already running, or runner.yaml is invalid' },
  async run({ globals, terminal }) {
    const root = await findConfigRoot(globals, terminal)
    // Git overwrites an ignored file on checkout, so every reload checks again that the file is untracked.
    const read = (): Promise<RunnerConfig> => requireRunnerConfig(root, globals, terminal)
    await startRunner((await read()).file, serviceLog(terminal, globals.json), terminal.interrupted, read)
    return 0
  },
}
