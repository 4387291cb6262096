import { fileKeystore, isInMaintenance, logIn } from '../../../../runner/index.ts'
import { Problem } from '../../../core/base/problem.ts'
import type { Call } from '../../call.ts'
import type { CommandSpec } from '../../command.ts'
import { reportFailure } from '../../output/failure.ts'
import { openWorkspace } from '../../workspace/clusters.ts'
import { findMachine } from '../../workspace/find-machine.ts'
import { requireRunnerConfig } from '../../workspace/runner-file.ts'
import { maintenanceText } from '../../status/maintenance.ts'

/** As in ssh(1), so that a script can tell a failed login from a failed command. */
const NO_SESSION = 255

interface SshOptions {
  readonly cluster?: string
  readonly tty?: true
}

export const ssh: CommandSpec<SshOptions> = {
  arguments: '<machine> [command...]',
  argumentText: ['Machine name', "A command for the machine's shell, after `--` (default: a login shell)"],
  options: [
    ['--cluster <name>', 'The cluster, if several have a machine of this name'],
    ['-t, --tty', 'Give the command a terminal, as a login shell has'],
  ],
  details:
    "Run this on the machine that created the cluster. It logs in as the runner does: with the runner's key, the pinned host key, and `proxy` and `ssh` from `runner.yaml`, and only where `clusters` and `allow.hosts` permit. It does not use the `ssh` program or your SSH configuration, and forwards no ports.",
  output: "not supported, because the output is the command's",
  exits: {
    0: 'the command succeeded; any other status of the command is passed on too',
    255: 'no session, or it was lost',
  },
  async run(call) {
    try {
      return await openSession(call)
    } catch (error) {
      const { json, debug, color = true } = call.globals
      reportFailure(error, { color, ...(json && { json }), ...(debug && { debug }) }, call.terminal)
      return NO_SESSION
    }
  },
}

async function openSession({
  options,
  args,
  globals,
  terminal,
  invocation,
  printError,
}: Call<SshOptions>): Promise<number> {
  if (globals.json)
    throw new Problem({
      code: 'cli.option',
      what: 'slipway ssh has no JSON output',
      remedy: 'Leave out --json. If it belongs to the command, put -- before the command.',
      retry: 'never',
    })
  const [name = '', ...words] = args
  const workspace = await openWorkspace(globals, terminal)
  const { spec, machine } = await findMachine(workspace, name, options.cluster)
  const config = await requireRunnerConfig(workspace.copy.root, globals, terminal)
  if (isInMaintenance(fileKeystore(config.state), spec.name))
    printError(maintenanceText(spec.name, undefined, invocation))
  // Joined without quoting, as ssh does, so that pipes and variables work on the machine.
  const command = words.length === 0 ? undefined : words.join(' ')
  const withScreen = options.tty === true || (command === undefined && terminal.interactive)
  return await logIn({ config, spec, machine, command, attach: () => terminal.attach(withScreen) })
}
