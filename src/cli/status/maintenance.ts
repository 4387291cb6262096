import { formatMinute } from '../../core/base/instant.ts'

/** Says that a cluster is paused, and how to end that. */
export function maintenanceText(cluster: string, since: string | undefined, invocation = 'slipway'): string {
  return [
    `! ${cluster} is in maintenance${since === undefined ? '' : ` since ${formatMinute(since)}`}. Jobs, drift checks, rollout reports, backups, purges and unattended updates are paused.`,
    `  → To end it, run on the runner: ${invocation} maintenance end ${cluster}\n`,
  ].join('\n')
}
