import { fileKeystore, isInMaintenance, rebootNode, type RebootResult } from '../../../../runner/index.ts'
import { IN_COMMAND, type Surface } from '../../../core/report/continuation.ts'
import { terminalPlan, terminalProblems } from '../../../core/report/terminal.ts'
import type { Call } from '../../call.ts'
import type { CommandSpec } from '../../command.ts'
import { assertCanPrompt, confirm } from '../../output/confirm.ts'
import { runView } from '../../output/run-view.ts'
import { INTERRUPTED } from '../../terminal/terminal.ts'
import { openWorkspace } from '../../workspace/clusters.ts'
import { findMachine } from '../../workspace/find-machine.ts'
import { requireRunnerConfig } from '../../workspace/runner-file.ts'

interface RebootOptions {
  readonly yes?: true
  readonly dryRun?: true
  readonly ignoreUnhealthy?: true
}

const IN_REBOOT: Surface = {
  ...IN_COMMAND,
  'apply-or-ignore': 'To reboot a node without waiting for them, add `--ignore-unhealthy`.',
}

export const nodeReboot: CommandSpec<RebootOptions> = {
  arguments: '<cluster> <machine>',
  argumentText: ['Cluster name', 'Machine name'],
  options: [
    ['--yes', 'Skip the confirmation prompt'],
    ['--dry-run', 'Show the plan without applying it'],
    ['--ignore-unhealthy', 'Go on without the workloads that the last stop named'],
  ],
  details:
    'Run this on the machine that created the cluster. It checks etcd quorum, drains the node, reboots it, uncordons it, and waits for the workloads that were healthy before. It applies nothing else of the cluster file. `runner.yaml` must allow the impact `reboot` and the steps `drain-node`, `reboot-host` and `uncordon-node`. It does not start during a job, unattended updates or `slipway apply` on this machine, and a job waits for it. It refuses to reboot the machine that it runs on.\n\nAfter a failure or Ctrl-C, it uncordons the node if that is Ready and not about to go down, and otherwise reports that it stays cordoned. Running the command again reboots the node again.',
  output:
    "one JSON document per line: { kind: 'plan', plan: Plan }, each RunEvent as it occurs, and finally { kind: 'result', outcome: 'planned' | 'declined' | 'succeeded' | 'stopped', job?, rebooted?: boolean, cordonedBy?: 'slipway' | 'user' | null }, without the fields that could not be observed",
  exits: {
    0: 'the node was rebooted, and its workloads are healthy',
    1: 'error: the reboot was refused or declined, or a step failed',
    2: 'with `--dry-run`: the reboot is allowed',
    130: 'interrupted',
  },
  async run(call) {
    const { options, args, globals, terminal, print, printError, json } = call
    const workspace = await openWorkspace(globals, terminal)
    const { spec, machine } = await findMachine(workspace, args[1] ?? '', args[0])
    const config = await requireRunnerConfig(workspace.copy.root, globals, terminal)
    const { name } = machine
    const remedy = cordonRemedy(call, spec.name, name)
    // A second Ctrl-C ends the process at once, so this cannot wait for the result.
    const warn = (): void =>
      printError(`\n! Stopping. If you press Ctrl-C again, ${name} may stay cordoned.\n${remedy}`)
    let hasStarted = false
    try {
      const result = await rebootNode(
        {
          config,
          spec,
          machine: name,
          dryRun: options.dryRun === true,
          ignoreUnhealthy: options.ignoreUnhealthy === true,
          // Reading `interrupted` takes over Ctrl-C, so defer it until the run needs it.
          get signal() {
            return terminal.interrupted
          },
        },
        {
          planned(plan) {
            print(terminalPlan(plan, { steps: false }))
            json({ kind: 'plan', plan })
          },
          async confirm() {
            if (options.yes === true) return true
            assertCanPrompt(call, 'apply.not-confirmed', 'Review the plan with --dry-run, then pass --yes.')
            return await confirm(terminal, `Reboot ${name}?`)
          },
          started(plan) {
            if (!hasStarted) terminal.interrupted.addEventListener('abort', warn, { once: true })
            hasStarted = true
            print('\n')
            return runView(plan, call, IN_REBOOT)
          },
        },
      )
      const afterPause = `  → ${call.invocation} maintenance end ${spec.name} uncordons it.\n`
      return report(result, name, isInMaintenance(fileKeystore(config.state), spec.name) ? afterPause : remedy, call)
    } catch (error) {
      if (hasStarted) printError(`! ${name} may be cordoned.\n${remedy}`)
      throw error
    }
  },
}

function cordonRemedy({ invocation }: Call<unknown>, cluster: string, machine: string): string {
  return `  → When it is back, uncordon it with: ${invocation} apply ${cluster} --limit ${machine}\n    Or start over with: ${invocation} node reboot ${cluster} ${machine}\n`
}

/** Prints the result. @returns the exit status */
function report(result: RebootResult, machine: string, remedy: string, call: Call<unknown>): number {
  const { terminal, invocation, print, printError, json } = call
  if (result.outcome === 'denied') {
    print(terminalProblems(result.problems))
    json({ problems: result.problems })
    return 1
  }
  json({ kind: 'result', ...result })
  if (!('job' in result)) {
    if (result.outcome === 'declined') print('Nothing was changed.\n')
    return result.outcome === 'planned' ? 2 : 1
  }
  const { outcome, rebooted, cordonedBy, job } = result
  if (outcome === 'succeeded') {
    print(`\n✔ ${machine} was rebooted${cordonedBy === 'user' ? ', and stays cordoned as it was' : ''}.\n`)
    return 0
  }
  const boot = rebooted === undefined ? 'does not respond' : `was ${rebooted ? '' : 'not '}rebooted`
  print(`\n✖ Stopped. ${machine} ${boot}${cordonedBy === null ? ', and is not cordoned' : ''}.\n`)
  if (cordonedBy === 'slipway') printError(`! ${machine} is still cordoned.\n${remedy}`)
  if (cordonedBy === undefined) printError(`! ${machine} may be cordoned.\n${remedy}`)
  print(`Next: read the full log: ${invocation} logs ${job}\n`)
  return terminal.interrupted.aborted ? INTERRUPTED : 1
}
