import {
  awaitSync,
  fileKeystore,
  isInMaintenance,
  requestSync,
  type SyncResult,
  withExistingCluster,
} from '../../../runner/index.ts'
import type { EngineStatus } from '../../core/model/facts.ts'
import { visible } from '../../core/report/escape.ts'
import { redact } from '../../secrets/redact.ts'
import type { CommandSpec } from '../command.ts'
import { describeFault } from '../status/faults.ts'
import { INTERRUPTED } from '../terminal/terminal.ts'
import { openWorkspace, readCluster } from '../workspace/clusters.ts'
import { requireRunnerConfig } from '../workspace/runner-file.ts'
import { maintenanceText } from '../status/maintenance.ts'

const WAIT_MS = 300_000

export const sync: CommandSpec<{ readonly wait: boolean }> = {
  arguments: '<cluster>',
  argumentText: 'Name of a running cluster',
  options: [['--no-wait', 'Request the sync without waiting for the result']],
  details:
    'Makes Flux, Argo CD or Fleet fetch the default branch and apply it without waiting for its interval, then waits up to five minutes for the result. The cluster is synced when every unit has applied the commit, its workloads have rolled out and its SopsSecrets are delivered: the judgement of a rollout, without the settling time. A suspended unit counts as not synced. Only pushed commits reach the cluster.',
  output:
    "{ cluster: string, status?: { state: 'ready' | 'progressing' | 'failed' | 'unknown', commit?: string, message?: string }, result?: { state: 'healthy' | 'failed' | 'blocked' | 'not-applied' | 'unknown', faults: { object: string, reason: string, field?: string, container?: string, message?: string }[] } }",
  exits: {
    0: 'the cluster is synced and healthy, or with `--no-wait` the sync was requested',
    1: 'error, or the cluster is not synced or not healthy',
    130: 'interrupted',
  },
  async run({ args, options, globals, terminal, invocation, print, printError, json }) {
    const workspace = await openWorkspace(globals, terminal)
    const spec = await readCluster(workspace, args[0] ?? '')
    const config = await requireRunnerConfig(workspace.copy.root, globals, terminal)
    const { name: cluster } = spec
    const { interrupted } = terminal
    if (isInMaintenance(fileKeystore(config.state), cluster))
      printError(maintenanceText(cluster, undefined, invocation))
    if (options.wait) printError(`· waiting for ${cluster} to reconcile\n`)
    const result = await withExistingCluster(config, spec, async (lan) => {
      const requested = await requestSync(lan, interrupted)
      return options.wait ? awaitSync(lan, requested, WAIT_MS, interrupted) : undefined
    }).catch((error: unknown) => {
      if (!interrupted.aborted) throw error
    })
    if (interrupted.aborted) return INTERRUPTED
    if (result === undefined) {
      json({ cluster })
      print(`✔ Requested a reconciliation of ${cluster}.\n`)
      return 0
    }
    const { state, commit } = result
    const faults = result.faults.map((fault) => ({ ...fault, message: fault.message && redact(fault.message) }))
    const lines = faults.map(describeFault)
    json({ cluster, status: { state: engineState(result), commit, message: lines[0] }, result: { state, faults } })
    const at = commit === undefined ? '' : ` at ${commit.slice(0, 7)}`
    if (state === 'healthy') {
      print(`✔ ${cluster} is synced${at}.\n`)
      return 0
    }
    print(
      `✖ ${cluster} is not synced${at} (${result.cause === 'timeout' ? 'still waiting' : state.replace('-', ' ')})\n`,
    )
    for (const line of lines) print(`  ${visible(line)}\n`)
    print(
      state === 'not-applied'
        ? '  → Resume or sync these in the engine. Until then, they get no change from Git.\n'
        : `  → Fix the cause and push, or follow the progress with: ${invocation} status ${cluster}\n`,
    )
    return 1
  },
}

function engineState({ state, cause }: SyncResult): EngineStatus['state'] {
  if (state === 'healthy') return 'ready'
  if (state === 'failed' || state === 'blocked') return 'failed'
  return cause === 'timeout' ? 'progressing' : 'unknown'
}
