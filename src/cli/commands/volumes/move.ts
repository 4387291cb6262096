import { cancelMove, moveClaim } from '../../../../runner/index.ts'
import { IN_COMMAND } from '../../../core/report/continuation.ts'
import { visible } from '../../../core/report/escape.ts'
import { terminalPlan } from '../../../core/report/terminal.ts'
import type { CommandSpec } from '../../command.ts'
import { assertCanPrompt, confirm } from '../../output/confirm.ts'
import { runView } from '../../output/run-view.ts'
import { INTERRUPTED } from '../../terminal/terminal.ts'
import { namedBuiltCluster } from './connect.ts'

interface MoveOptions {
  readonly to?: string
  readonly yes?: true
  readonly cancel?: true
  readonly ignoreUnhealthy?: true
}

export const volumesMove: CommandSpec<MoveOptions> = {
  arguments: '<cluster> <claim>',
  argumentText: ['Cluster name', 'The claim, as `namespace/name`'],
  options: [
    ['--to <node>', 'The node to move it to (default: one that its pods can run on, and that has room)'],
    ['--yes', 'Skip the confirmation prompt'],
    ['--cancel', 'Give up an interrupted move, and let the pods start again'],
    ['--ignore-unhealthy', 'Go on without the workloads that the last stop named'],
  ],
  details:
    "Run this on the machine that created the cluster. The claim's pods stop during the copy, and their other local-path volumes move too. The old node is cordoned meanwhile, and keeps its copy until `slipway volumes clean`. `runner.yaml` must allow the steps `move-volume` and `uncordon-node`. It does not start during a job, unattended updates or `slipway apply` on this machine. See [Volume moves](volume-moves.md).",
  output:
    "one JSON document per line: { kind: 'plan', plan: Plan }, each RunEvent as it occurs, and finally { kind: 'result', outcome: 'unchanged' | 'declined' | 'succeeded' | 'stopped' | 'cancelled' }",
  exits: {
    0: 'the volume has moved and its pods are Ready, or the move was cancelled',
    1: 'error: the move was refused or declined, or a step failed',
    130: 'interrupted',
  },
  async run(call) {
    const { args, options, terminal, print, json } = call
    const claim = args[1] ?? ''
    const request = await namedBuiltCluster(call)
    const outcome = options.cancel
      ? await cancelMove(request, claim)
      : await moveClaim({
          ...request,
          claim,
          to: options.to?.toLowerCase(),
          ignoreUnhealthy: options.ignoreUnhealthy === true,
          async confirm(plan) {
            print(terminalPlan(plan, { steps: false }))
            json({ kind: 'plan', plan })
            if (options.yes === true) return true
            assertCanPrompt(call, 'volume.not-confirmed', 'Pass --yes to stop the pods and move the data.')
            return await confirm(terminal, 'Continue?')
          },
          started: (plan) =>
            runView(plan, call, {
              ...IN_COMMAND,
              'apply-or-ignore': 'To go on without them, add `--ignore-unhealthy`.',
            }),
        })
    json({ kind: 'result', outcome })
    const texts = {
      unchanged: `✔ ${visible(claim)} ${options.cancel ? 'has no unfinished move' : 'is already there'}.\n`,
      declined: 'Nothing was changed.\n',
      cancelled: '✔ The move was given up, and the pods can start again.\n',
      succeeded: `\n✔ The move is complete. \`slipway volumes list ${request.spec.name}\` shows the outdated copies.\n`,
      stopped:
        '\n✖ Stopped. No data was deleted, but the pods may still be waiting. Run the same command to go on, or add --cancel.\n',
    }
    print(texts[outcome])
    if (outcome === 'stopped' && terminal.interrupted.aborted) return INTERRUPTED
    return outcome === 'stopped' || outcome === 'declined' ? 1 : 0
  },
}
