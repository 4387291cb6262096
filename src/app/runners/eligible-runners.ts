import type { RepoRef } from '../../ports/forge.ts'
import { after, type App } from '../app.ts'
import { forEachDocument } from '../state/update-document.ts'
import { keys, type RepositoryRunnerDocument, type RunnerDocument } from '../state/documents.ts'

/** Runners that are enrolled for a repository and not revoked. Reads no other runner. */
export async function enrolledRunners(app: Pick<App, 'store'>, repo: RepoRef): Promise<readonly RunnerDocument[]> {
  const runners: RunnerDocument[] = []
  await forEachDocument<RepositoryRunnerDocument>(app.store, keys.runnersOf(repo), async (entry) => {
    const runner = (await app.store.get<RunnerDocument>(keys.runner(entry.id)))?.value
    if (runner === undefined || runner.revoked !== undefined) return
    if (runner.repositories.some(({ forge, id }) => forge === repo.forge && id === repo.id)) runners.push(runner)
  })
  return runners
}

/** Adds a runner to the index of its repositories. An entry may be outdated: the runner's document decides. */
export async function indexRunner(
  app: Pick<App, 'store'>,
  id: string,
  repositories: readonly RepoRef[],
): Promise<void> {
  for (const repo of repositories) {
    const key = keys.runnerOf(repo, id)
    if ((await app.store.get(key)) === undefined) await app.store.put(key, { id }, undefined)
  }
}

/** True if one of the cluster's runners has paused it. That holds for the others too. */
export function isInMaintenance(runners: readonly RunnerDocument[], cluster: string, now: string): boolean {
  return eligibleRunners(runners, cluster, now).some(({ maintenance }) => maintenance?.includes(cluster))
}

/** When the app learned of the cluster's current pause, if it has one. */
export function maintenanceSince(runners: readonly RunnerDocument[], cluster: string, now: string): string | undefined {
  return eligibleRunners(runners, cluster, now)
    .flatMap((runner) => (runner.maintenance?.includes(cluster) ? (runner.maintenanceSince?.[cluster] ?? []) : []))
    .toSorted()[0]
}

/** A runner that has been offline for longer may have been replaced. */
const MAX_OFFLINE_MS = 4 * 24 * 3_600_000

/**
 * The runners that may serve a cluster. Prefers recently seen runners whose `runner.yaml` allows it or that have not
 * polled yet, then offline runners that name it. Otherwise returns all runners, because their rejection tells the user
 * what to allow.
 */
export function eligibleRunners(
  runners: readonly RunnerDocument[],
  cluster: string,
  now: string,
): readonly RunnerDocument[] {
  const isRecentlySeen = ({ lastSeen }: RunnerDocument): boolean =>
    lastSeen === undefined || lastSeen > after(now, -MAX_OFFLINE_MS)
  const named = runners.filter(({ clusters }) => clusters?.includes(cluster))
  const wildcard = runners.filter((runner) => isRecentlySeen(runner) && (runner.clusters ?? ['*']).includes('*'))
  const ready = [...named.filter(isRecentlySeen), ...wildcard.filter((runner) => !named.includes(runner))]
  return [ready, named, runners].find((group) => group.length > 0) ?? []
}
