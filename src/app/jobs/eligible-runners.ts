import type { RepoRef } from '../../ports/forge.ts'
import { after, type App } from '../app.ts'
import { listAll } from '../state/update-document.ts'
import type { RunnerDocument } from '../state/documents.ts'

/** Runners that are enrolled for a repository and not revoked. */
export async function enrolledRunners(app: App, repo: RepoRef): Promise<readonly RunnerDocument[]> {
  return (await listAll<RunnerDocument>(app.store, 'runner/'))
    .map(({ value }) => value)
    .filter(({ revoked, repositories }) => {
      return revoked === undefined && repositories.some(({ forge, id }) => forge === repo.forge && id === repo.id)
    })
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
