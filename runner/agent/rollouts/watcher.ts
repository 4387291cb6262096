import { messageOf } from '../../../src/core/base/problem.ts'
import { replaces } from '../../../src/core/health/standing.ts'
import type { Rollout, RolloutResult } from '../../../src/core/model/rollout.ts'
import {
  MAX_WATCHED_ROLLOUTS,
  type RolloutReport,
  type RolloutsResponse,
  type WatchedCluster,
} from '../../../src/core/protocol/rollouts.ts'
import { redact } from '../../../src/secrets/redact.ts'
import { monotonicNow } from '../../../src/ports/clock.ts'
import type { AppClient } from '../app-client.ts'
import type { StoredCluster } from '../../workflows/volumes.ts'
import { type ClusterWatch, watchCluster, type WatchDependencies } from './watch-cluster.ts'

const TICK_MS = 1_000
/** The interval between looks at a cluster while a rollout has no result, and while one can only recover. */
const WATCH_INTERVAL_MS = 5_000
const RECOVERY_INTERVAL_MS = 30_000
/** The poll loop is busy with a job or an update if it has not polled for this long. The watcher then asks the app itself. */
const BUSY_AFTER_MS = 20_000
/** The pause after the app could not be reached. */
const RETRY_MS = 10_000

export interface RolloutWatcher extends AsyncDisposable {
  /** Passes on a poll's `rollouts`. */
  polled(version: string | undefined): void
  /** Lists once each cluster in which a failed rollout has recovered. Its last facts may still say that the engine fails. */
  takeRecovered(): readonly StoredCluster[]
}

interface Watched {
  readonly watch: ClusterWatch
  cluster: WatchedCluster
  /** This runner's latest result of each rollout, by commit, and whether the app has it. */
  readonly results: Map<string, { readonly result: RolloutResult; readonly isSent: boolean }>
  nextAt: number
  round?: Promise<void> | undefined
}

/**
 * Watches the rollouts that the app names, until disposed. It runs beside the poll loop and takes no lease, and each cluster has
 * its own rounds. With nothing to watch, it sends no request.
 */
export function startRolloutWatcher(
  runner: WatchDependencies & { readonly client: Pick<AppClient, 'rollouts'> },
): RolloutWatcher {
  const { clock, log } = runner
  const stop = new AbortController()
  const watched = new Map<string, Watched>()
  const recovered: StoredCluster[] = []
  let held: string | undefined
  let announced: string | undefined
  /** When the app last said what to watch. Absent until it has answered a poll. */
  let heardAt: number | undefined
  let lastError: string | undefined

  async function exchange(): Promise<void> {
    const reports = [...watched.values()].flatMap(unsent).slice(0, MAX_WATCHED_ROLLOUTS)
    const isLoopBusy = heardAt !== undefined && monotonicNow(clock) - heardAt >= BUSY_AFTER_MS
    if (reports.length === 0 && announced === held && !isLoopBusy) return
    const response = await runner.client.rollouts({ reports })
    heardAt = monotonicNow(clock)
    held = announced = response.version
    for (const { repository, cluster, commit, result } of reports) {
      const results = watched.get(`${repository}/${cluster}`)?.results
      if (results?.get(commit)?.result === result) results.set(commit, { result, isSent: true })
    }
    await follow(response)
  }

  async function follow({ clusters }: RolloutsResponse): Promise<void> {
    const wanted = new Map(clusters.map((one) => [`${one.repository}/${one.cluster}`, one]))
    for (const [key, cluster] of wanted) {
      const one = watched.get(key) ?? { watch: watchCluster(runner, cluster), cluster, results: new Map(), nextAt: 0 }
      for (const commit of one.results.keys())
        if (!cluster.rollouts.some((rollout) => rollout.commit === commit)) one.results.delete(commit)
      if (cluster.rollouts.some(({ result }) => result === undefined)) one.nextAt = 0
      watched.set(key, Object.assign(one, { cluster }))
    }
    for (const [key, one] of watched) {
      if (wanted.has(key)) continue
      watched.delete(key)
      await one.round
      await one.watch[Symbol.asyncDispose]()
    }
  }

  async function look(one: Watched): Promise<void> {
    const rollouts = withOwnResults(one)
    for (const [commit, result] of await one.watch.round(rollouts)) {
      // The app may have kept another result than the last report. Repeating that would change nothing.
      const known = one.results.get(commit)?.result ?? rollouts.find((rollout) => rollout.commit === commit)?.result
      if (replaces(known, result)) one.results.set(commit, { result, isSent: false })
      if (known?.state === 'failed' && result.state === 'healthy')
        recovered.push({ repository: one.cluster.repository, cluster: one.cluster.cluster })
    }
    const isUndecided = withOwnResults(one).some(({ result }) => (result?.state ?? 'watching') === 'watching')
    one.nextAt = monotonicNow(clock) + (isUndecided ? WATCH_INTERVAL_MS : RECOVERY_INTERVAL_MS)
  }

  /** An outage is logged once, not every few seconds. */
  const warn = (error: unknown): void => {
    const text = redact(messageOf(error))
    if (!stop.signal.aborted && lastError !== text) log.warn('cannot report rollouts', { error: text })
    lastError = text
  }
  const running = (async () => {
    let retryAt = 0
    while (!stop.signal.aborted) {
      if (monotonicNow(clock) >= retryAt)
        await exchange().then(
          () => (lastError = undefined),
          (error: unknown) => {
            warn(error)
            retryAt = monotonicNow(clock) + RETRY_MS
          },
        )
      for (const one of watched.values())
        if (one.round === undefined && monotonicNow(clock) >= one.nextAt)
          one.round = look(one)
            .catch(warn)
            .finally(() => (one.round = undefined))
      await clock.sleep(TICK_MS, stop.signal).catch(() => undefined)
    }
  })()

  return {
    polled(version) {
      announced = version
      heardAt = monotonicNow(clock)
    },
    takeRecovered: () => recovered.splice(0),
    async [Symbol.asyncDispose]() {
      stop.abort()
      await running
      // Closing a connection aborts its requests.
      for (const { watch } of watched.values()) await watch[Symbol.asyncDispose]()
      await follow({ clusters: [] })
    },
  }
}

function unsent({ cluster: { repository, cluster }, results }: Watched): readonly RolloutReport[] {
  return [...results]
    .filter(([, { isSent }]) => !isSent)
    .map(([commit, { result }]) => ({ repository, cluster, commit, result }))
}

/** The app's result counts once it has this runner's, because it may have ended the wait, or heard from another runner. */
function withOwnResults({ cluster, results }: Watched): readonly Rollout[] {
  return cluster.rollouts.map((rollout) => {
    const own = results.get(rollout.commit)
    return own === undefined || own.isSent ? rollout : { ...rollout, result: own.result }
  })
}
