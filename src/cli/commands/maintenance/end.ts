import { endMaintenance } from '../../../../runner/index.ts'
import type { CommandSpec } from '../../command.ts'
import { problemText, withoutSecrets } from '../../output/failure.ts'
import { reportMachines, unlessInterrupted } from './report.ts'
import { type MaintenanceOptions, maintenanceRequest } from './request.ts'

export const maintenanceEnd: CommandSpec<MaintenanceOptions> = {
  arguments: '<cluster>',
  argumentText: 'Cluster name',
  options: [
    ['--force', 'End the pause even if the cluster does not become healthy'],
    ['--timeout <duration>', 'Time limit for the whole command (default: 15m, or 2m with --force)'],
  ],
  details:
    'Starts the VMs that `maintenance start` stopped, waits for the API, etcd and the nodes, and uncordons the nodes that it drained. It does nothing if the cluster is not in maintenance.',
  output:
    "{ cluster: string, outcome: 'healthy' | 'unhealthy' | 'not-in-maintenance', paused: boolean, machines: { name: string, outcome: 'started' | 'running' | 'left-off' | 'not-started', reason?: string, code?: string }[], problems: Problem[] }",
  exits: {
    0: 'the cluster is healthy and the pause has ended, or it was not in maintenance',
    1: 'error',
    2: 'the cluster did not become healthy; without --force it stays paused, unless it was never created',
    130: 'interrupted',
  },
  run: (call) =>
    unlessInterrupted(call, async () => {
      const { print, json, options } = call
      const request = await maintenanceRequest(call, options.force ? '2m' : '15m')
      const cluster = request.spec.name
      const result = await endMaintenance(request)
      if (result === undefined) {
        print(`· ${cluster} is not in maintenance\n`)
        json({ cluster, outcome: 'not-in-maintenance', paused: false, machines: [], problems: [] })
        return 0
      }
      const machines = reportMachines(call, result.machines)
      const problem = result.problem && withoutSecrets(result.problem)
      print(problem ? problemText(problem) : '✔ The API, etcd and the nodes are healthy.\n')
      print(result.isPaused ? `! ${cluster} stays in maintenance.\n` : `✔ The maintenance of ${cluster} has ended.\n`)
      const outcome = problem ? 'unhealthy' : 'healthy'
      json({ cluster, outcome, paused: result.isPaused, machines, problems: problem ? [problem] : [] })
      return problem ? 2 : 0
    }),
}
