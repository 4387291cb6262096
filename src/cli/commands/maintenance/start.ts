import { fileKeystore, isInMaintenance, startMaintenance } from '../../../../runner/index.ts'
import { visible } from '../../../core/report/escape.ts'
import type { CommandSpec } from '../../command.ts'
import { invalidOption } from '../../init/invalid-option.ts'
import { withoutSecrets } from '../../output/failure.ts'
import { maintenanceText } from '../../status/maintenance.ts'
import { otherClusterWarnings } from './other-clusters.ts'
import { reportMachines, unlessInterrupted } from './report.ts'
import { type MaintenanceOptions, maintenanceRequest } from './request.ts'

export const maintenanceStart: CommandSpec<
  MaintenanceOptions & { readonly proxmoxNode?: string; readonly hosts?: true }
> = {
  arguments: '<cluster>',
  argumentText: 'Cluster name',
  options: [
    ['--proxmox-node <name>', 'Drain and stop only the VMs on this Proxmox node'],
    ['--force', 'With --proxmox-node: go on if etcd would lose quorum, a drain fails or Proxmox does not respond'],
    ['--hosts', 'Also power off existing hosts, which Slipway cannot power on again'],
    ['--timeout <duration>', 'Time limit for the whole command (default: 5m)'],
  ],
  details:
    "Run this on the runner's machine, as its user. It needs neither the forge nor the app, never prompts, and is safe to repeat.",
  output:
    "{ cluster: string, machines: { name: string, outcome: 'stopped' | 'already-off' | 'left-running' | 'not-stopped', reason?: string }[], warnings: Problem[] }",
  exits: {
    0: 'every machine is off, or was left running on purpose',
    1: 'error or refusal; no machine was stopped',
    2: 'a machine may still be running or start again, or the pause was not recorded; the others were stopped',
    130: 'interrupted',
  },
  run: (call) =>
    unlessInterrupted(call, async () => {
      const { proxmoxNode, hosts = false } = call.options
      if (hosts && proxmoxNode !== undefined)
        throw invalidOption('--hosts cannot be combined with --proxmox-node', 'Leave one of them out.')
      const request = await maintenanceRequest(call, '5m')
      const cluster = request.spec.name
      const result = await startMaintenance({ ...request, proxmoxNode, hosts })
      const keys = fileKeystore(request.config.state)
      const others = proxmoxNode === undefined ? [] : await otherClusterWarnings(keys, request, proxmoxNode)
      const warnings = [...result.warnings, ...others].map(withoutSecrets)
      for (const { what, code, remedy } of warnings)
        call.print(`! ${visible(what)} (${code})\n${remedy ? `  → ${visible(remedy)}\n` : ''}`)
      const machines = reportMachines(call, result.machines)
      if (isInMaintenance(keys, cluster)) call.print(maintenanceText(cluster, undefined, call.invocation))
      call.json({ cluster, machines, warnings })
      return result.isInDoubt || machines.some(({ outcome }) => outcome === 'not-stopped') ? 2 : 0
    }),
}
