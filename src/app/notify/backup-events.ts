import type { Instant } from '../../core/base/instant.ts'
import { backupState, drillStates, dumpStates } from '../../core/model/backup-state.ts'
import type { Facts } from '../../core/model/facts.ts'
import type { InspectionDocument } from '../state/documents.ts'
import { backupEvent, drillEvent, dumpEvent, type Event } from './events.ts'

interface BackupEvents {
  /** What the facts show. */
  readonly observed: readonly Event[]
  /** What has become overdue since, unless newer facts say otherwise. */
  readonly presumed: readonly Event[]
  /** The cluster has a schedule, so an event can become due without new facts. */
  readonly isScheduled: boolean
}

/** The events about a cluster's etcd backups, database dumps and restore drills. */
export function backupEvents(
  spec: InspectionDocument['spec'],
  facts: Facts,
  lastRun: Instant | undefined,
  now: Instant,
): BackupEvents {
  const { cluster } = facts
  const checksAt = (time: Instant): readonly (Event | undefined)[] => {
    const backup = spec && backupState(spec, facts, lastRun, time)
    return [
      ...(backup ? [backupEvent(cluster, backup)] : []),
      ...dumpStates(facts, time).map((dump) => dumpEvent(cluster, dump)),
      ...drillStates(facts, time).map((drill) => drillEvent(cluster, drill)),
    ]
  }
  const observed = checksAt(facts.takenAt).filter((event) => event !== undefined)
  const current = checksAt(now)
  const presumed = current
    .filter((event) => event !== undefined)
    .filter(({ occurrence }) => !observed.some((event) => event.occurrence === occurrence))
  return { observed, presumed, isScheduled: current.length > 0 }
}
