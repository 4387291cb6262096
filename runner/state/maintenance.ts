// A cluster is in maintenance while its record exists. Like the locks, records go by the cluster's name alone, so that
// the pause also holds for a cluster that was applied before the runner was enrolled.
import * as z from 'zod'
import { maintenanceProblem } from '../../src/core/model/maintenance.ts'
import type { Keystore } from './keystore.ts'
import { mayBePresent, namesIn } from './presence.ts'
import { readStateDocument } from './state-document.ts'

const DIRECTORY = 'maintenance'
const POLL_INTERVAL_MS = 1_000
/** How long a running step may go on after maintenance has begun. A half-applied step is worse than a late shutdown. */
export const STEP_GRACE_MS = 60_000

const MaintenanceRecord = z.object({
  since: z.iso.datetime({ precision: 3 }),
  /** Counts the calls of `maintenance start`, so that a running `maintenance end` notices a new one. */
  starts: z.int(),
  /** The machines that were to be stopped. Each is recorded before the request, whose response may be lost. */
  stopped: z.array(z.string()),
  /** The IDs of the VMs that were to be stopped although the spec does not list them. */
  strays: z.array(z.int()).optional(),
  /** The VMs that were off already, and are not started. */
  wereOff: z.array(z.string()),
  /** The nodes to uncordon. */
  drained: z.array(z.string()),
})
export type MaintenanceRecord = z.infer<typeof MaintenanceRecord>

const fileOf = (cluster: string): string => `${DIRECTORY}/${cluster}.json`

/** @throws Problem `runner.invalid-state` */
export function readMaintenance(keys: Keystore, cluster: string): MaintenanceRecord | undefined {
  return readStateDocument(keys, fileOf(cluster), MaintenanceRecord)
}

export function recordMaintenance(keys: Keystore, cluster: string, record: MaintenanceRecord): void {
  keys.write(fileOf(cluster), `${JSON.stringify(record)}\n`)
}

export function forgetMaintenance(keys: Keystore, cluster: string): void {
  keys.remove(fileOf(cluster))
}

/** An unreadable record counts too. */
export function isInMaintenance(keys: Keystore, cluster: string): boolean {
  return mayBePresent(keys.path(fileOf(cluster)))
}

export function clustersInMaintenance(keys: Keystore): readonly string[] {
  const files = namesIn(keys.path(DIRECTORY))
  return files.flatMap((file) => /^([a-z0-9-]+)\.json$/.exec(file)?.[1] ?? []).sort()
}

/** @throws Problem `maintenance.active` */
export function assertNoMaintenance(keys: Keystore, cluster: string): void {
  if (isInMaintenance(keys, cluster)) throw maintenanceProblem(cluster)
}

/** Both signals abort with Problem `maintenance.active`. */
export interface MaintenanceWatch extends Disposable {
  /** Maintenance has begun, so no further step may start. */
  readonly begun: AbortSignal
  /** The running steps have had their time. */
  readonly overdue: AbortSignal
  /** Looks now, without waiting for the next poll. */
  readonly hasBegun: () => boolean
}

/** Lets a run notice that its cluster goes into maintenance, until disposed. */
export function watchMaintenance(keys: Keystore, cluster: string): MaintenanceWatch {
  const [begun, overdue] = [new AbortController(), new AbortController()]
  let grace: ReturnType<typeof setTimeout> | undefined
  const check = (): void => {
    if (begun.signal.aborted || !isInMaintenance(keys, cluster)) return
    begun.abort(maintenanceProblem(cluster))
    grace = setTimeout(() => overdue.abort(begun.signal.reason), STEP_GRACE_MS)
  }
  check()
  const timer = setInterval(check, POLL_INTERVAL_MS)
  return {
    begun: begun.signal,
    overdue: overdue.signal,
    hasBegun() {
      check()
      return begun.signal.aborted
    },
    [Symbol.dispose]() {
      clearInterval(timer)
      clearTimeout(grace)
    },
  }
}
