import { digest } from '../../../src/core/base/canonical.ts'
import { Problem, type ProblemFields } from '../../../src/core/base/problem.ts'
import { inComment } from '../../../src/core/report/continuation.ts'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import { redact } from '../../../src/secrets/redact.ts'
import { monotonicNow } from '../../../src/ports/clock.ts'
import { clustersIn } from '../../state/backup-directory.ts'
import { isInMaintenance, watchMaintenance } from '../../state/maintenance.ts'
import { updatesStatus, updateStore } from '../../state/update-state.ts'
import type { StoredCluster } from '../../workflows/volumes.ts'
import { wireProblem } from '../wire-event.ts'
import { connect, currentTime, inspect, type UpdateContext, type UpdateDependencies } from './context.ts'
import { openUntil, runUnattended } from './run.ts'
import { specAt } from './specs.ts'
import { retryUncordon, stopAfterInterruption } from './stop.ts'

/** The delay after a wait or an error. Each attempt logs in to every machine. */
const RETRY_MS = 5 * 60_000
const CHECK_EVERY_MS = 24 * 3_600_000
/** A runner that has just started has more urgent work than its first check for updates. */
const FIRST_CHECK_AFTER_MS = 3_600_000
/** No window lasts longer: a day, and up to two hours that the clock repeats. A later time predates a clock reset. */
const MAX_DELAY_MS = 26 * 3_600_000

/** What the timer remembers of a cluster between polls. */
interface Memory {
  merged?: { readonly tip: string; readonly spec: BuiltSpec | undefined }
  /** The digest of the last report that the app accepted. */
  reported?: string
  failedAt?: number
}

/**
 * Starts unattended updates in the maintenance window, checks every other cluster for security updates once a day, and
 * reports both to the app. It runs in the poll loop, so it never overlaps with a job or a rotation.
 * @param startedAt - Epoch milliseconds.
 * @returns a function that does what is due, and returns the clusters that may have changed.
 */
export function updateTimer<Lan>(
  startedAt: number,
): (dependencies: UpdateDependencies<Lan>) => Promise<readonly StoredCluster[]> {
  const memories = new Map<string, Memory>()
  return async (dependencies) => {
    const { identity, keys, clock, log, signal } = dependencies
    const changed: StoredCluster[] = []
    for (const enrolled of identity.repositories) {
      const { repository } = enrolled
      for (const cluster of clustersIn(keys, repository)) {
        const memory = memories.get(`${repository}/${cluster}`) ?? {}
        memories.set(`${repository}/${cluster}`, memory)
        if (signal.aborted || monotonicNow(clock) - (memory.failedAt ?? -Infinity) < RETRY_MS) continue
        if (isInMaintenance(keys, cluster)) continue
        // Maintenance interrupts a run as a shutdown does, once the current machine has had time to finish.
        using maintenance = watchMaintenance(keys, cluster)
        const context = {
          ...dependencies,
          signal: AbortSignal.any([signal, maintenance.overdue]),
          enrolled,
          cluster,
          store: updateStore(keys, repository, cluster),
        }
        try {
          try {
            if (await performDueWork(context, memory, startedAt)) changed.push({ repository, cluster })
          } finally {
            await report(context, memory)
          }
        } catch (error) {
          memory.failedAt = monotonicNow(clock)
          log.warn(`cannot check or report the updates of ${cluster}`, { error: redact(String(error)) })
        }
      }
    }
    return changed
  }
}

/** @returns true if the cluster may have changed. */
async function performDueWork<Lan>(context: UpdateContext<Lan>, memory: Memory, startedAt: number): Promise<boolean> {
  const { store, clock, mirror, enrolled } = context
  const { running, uncordonAfter, result, notBefore, checkedAt } = store.read()
  if (running !== undefined) {
    await stopAfterInterruption(context, running)
    return true
  }
  if (uncordonAfter !== undefined) {
    await retryUncordon(context, uncordonAfter)
    return true
  }
  // The backup timer fetches every minute, and a run fetches again before each machine.
  const tip = mirror(enrolled.repository).lastTip()
  if (tip === undefined) return false
  if (memory.merged?.tip !== tip) memory.merged = { tip, spec: await specAt(context, tip) }
  const { spec } = memory.merged
  if (spec === undefined) return false

  const now = clock.now()
  const delayMs = notBefore === undefined ? 0 : Date.parse(notBefore) - now
  const isDelayed = delayMs > 0 && delayMs <= MAX_DELAY_MS
  if (result?.state !== 'stopped' && !isDelayed && openUntil(spec, now) !== undefined) {
    await attempt(context)
    return true
  }
  if (result?.state === 'waiting' && spec.upgrades.unattended !== true) store.write({ result: undefined })
  const isCheckDue =
    checkedAt === undefined
      ? now - startedAt >= FIRST_CHECK_AFTER_MS
      : Math.abs(now - Date.parse(checkedAt)) >= CHECK_EVERY_MS
  if (isCheckDue) {
    await using lan = await connect(context, spec, 0)
    await inspect(context, spec, lan)
  }
  return false
}

async function attempt<Lan>(context: UpdateContext<Lan>): Promise<void> {
  const { store, log, cluster, signal } = context
  try {
    await runUnattended(context)
  } catch (error) {
    if (signal.aborted || isInMaintenance(context.keys, cluster)) return
    const problem = wireProblem(problemOf(error), inComment(context.cluster))
    log.warn(`unattended updates of ${cluster}: ${problem.what}`, { code: problem.code })
    const { running, result } = store.read()
    // An error outside a step, such as a full disk, is found as an interruption at the next poll.
    if (running !== undefined || result?.state === 'stopped') return
    const isSame = result?.state === 'waiting' && result.problem.code === problem.code
    const since = isSame ? result.since : currentTime(context)
    store.write({ result: { state: 'waiting', since, problem }, notBefore: currentTime(context, RETRY_MS) })
  }
}

function problemOf(error: unknown): ProblemFields {
  return error instanceof Problem ? error.toJSON() : { code: 'runner.unexpected', what: String(error), retry: 'later' }
}

/** Reports after every change and every check, so that the app notices when an update has waited too long. */
async function report<Lan>({ store, client, enrolled, cluster }: UpdateContext<Lan>, memory: Memory): Promise<void> {
  const state = store.read()
  const status = updatesStatus(state)
  // `notBefore` shows that a run was attempted, so the app may know of a stop that has ended since.
  if (status.result === undefined && state.notBefore === undefined && Object.keys(status.pending).length === 0) return
  const current = digest([status, state.checkedAt ?? null])
  if (current === memory.reported) return
  await client.reportUpdates({ repository: enrolled.repository, cluster, status })
  memory.reported = current
}
