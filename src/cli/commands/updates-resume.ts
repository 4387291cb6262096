import { resumeUnattendedUpdates } from '../../../runner/index.ts'
import { describeWindow } from '../../core/policy/maintenance-window.ts'
import { builtSpec } from '../../core/spec/built-spec.ts'
import type { CommandSpec } from '../command.ts'
import { openWorkspace, readCluster } from '../workspace/clusters.ts'
import { requireRunnerConfig } from '../workspace/runner-file.ts'

export const updatesResume: CommandSpec<{ readonly ignoreUnhealthy?: boolean }> = {
  arguments: '<cluster>',
  argumentText: 'Cluster name',
  options: [['--ignore-unhealthy', 'Go on without the workloads that the last stop named']],
  details:
    "Run this on the runner's machine, after you have fixed the cause. The runner continues with the machine that failed, at once if the maintenance window is open. See [Update unattended](../how-to/keep-nodes-updated.md#update-unattended).",
  output: '{ cluster: string, wasStopped: boolean }',
  exits: { 0: 'unattended updates are not stopped any more', 1: 'error' },
  async run({ options, args, globals, terminal, print, json }) {
    const workspace = await openWorkspace(globals, terminal)
    const spec = builtSpec(await readCluster(workspace, args[0] ?? ''))
    const config = await requireRunnerConfig(workspace.copy.root, globals, terminal)
    const wasStopped = resumeUnattendedUpdates(config, spec, options.ignoreUnhealthy === true)
    const { unattended, window } = spec.upgrades
    print(`✔ unattended updates of ${spec.name} ${wasStopped ? 'are resumed' : 'were not stopped'}\n`)
    print(
      unattended === true && window !== undefined
        ? `  They run ${describeWindow(window)}.\n`
        : '! They do not run, because `upgrades.unattended` is not set.\n',
    )
    json({ cluster: spec.name, wasStopped })
    return 0
  },
}
