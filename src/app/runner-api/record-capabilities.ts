import { canonical } from '../../core/base/canonical.ts'
import type { PollRequest } from '../../core/protocol/wire.ts'
import type { App } from '../app.ts'
import { keys, type OpenPullRequestDocument, type RunnerDocument } from '../state/documents.ts'
import { listAll, updateDocument } from '../state/update-document.ts'
import { replanPullRequestTask } from '../sync/sync-pull-request.ts'
import { scheduleTask } from '../tasks/task.ts'
import { scheduleWatch, WATCH_CLUSTER, WATCH_RUNNER } from '../tasks/watch-tasks.ts'

/** Stores what a runner says about itself. Returns true if it has changed. */
export async function recordCapabilities(app: App, runner: RunnerDocument, request: PollRequest): Promise<boolean> {
  const { version, planners, clusters = ['*'], config, watches, maintenance } = request
  const sameConfig = canonical(runner.config ?? null) === canonical(config ?? null)
  const isSame =
    sameConfig &&
    runner.version === version &&
    runner.watches === watches &&
    String(runner.maintenance ?? []) === String(maintenance ?? []) &&
    (maintenance === undefined || runner.maintenanceSince !== undefined) &&
    String(runner.planners) === String(planners) &&
    String(runner.clusters) === String(clusters)
  if (isSame) return false
  const now = await app.store.now()
  await updateDocument<RunnerDocument>(app.store, keys.runner(runner.id), (known) => {
    if (known === undefined) return undefined
    const { config: _, ...rest } = known
    const since = new Map(Object.entries(known.maintenanceSince ?? {}))
    const maintenanceSince =
      maintenance && Object.fromEntries(maintenance.map((name) => [name, since.get(name) ?? now]))
    return { ...rest, version, planners, clusters, watches, maintenance, maintenanceSince, ...(config && { config }) }
  })
  if (!sameConfig) await replanOpenPullRequests(app, runner)
  if (config?.error) await scheduleWatch(app, WATCH_RUNNER, { runner: runner.id })
  for (const repo of runner.repositories)
    for (const cluster of maintenance ?? []) await scheduleWatch(app, WATCH_CLUSTER, { repo, cluster })
  return true
}

/** Their comments say what this runner would deny. */
async function replanOpenPullRequests(app: App, { repositories }: RunnerDocument): Promise<void> {
  for (const repo of repositories)
    for (const { value } of await listAll<OpenPullRequestDocument>(app.store, keys.openPulls(repo)))
      if (value.clusters.length > 0) await scheduleTask(app, replanPullRequestTask, { repo, number: value.number })
}
