import { DAY_MS } from '../../core/base/duration.ts'
import { formatMinute, type Instant } from '../../core/base/instant.ts'
import type { ReleasedVolume } from '../../core/model/facts.ts'
import { NEVER } from '../../core/model/retention.ts'
import type { VolumesReport } from '../../core/protocol/volumes.ts'
import {
  diskPressureWarnings,
  restoreCommand,
  sharedStorageWarning,
  stuckAt,
  stuckPurge,
  successorWarning,
} from '../../core/report/volumes.ts'
import { after } from '../app.ts'
import type { Event } from './events.ts'

interface TimedEvent {
  /** Absent if it is due at once. */
  readonly at?: Instant
  readonly event: Event
}

/** The events about released volumes that are due, and the times at which others will be. */
export function volumeEvents(
  cluster: string,
  released: readonly ReleasedVolume[],
  now: Instant,
): { readonly due: readonly Event[]; readonly upcoming: readonly Instant[] } {
  const timed = released.flatMap((volume) => [...expiryEvents(cluster, volume), ...purgeEvents(cluster, volume)])
  const pressure = diskPressureWarnings(cluster, released).map(({ what, remedy }): Event => ({
    type: 'volume.disk-pressure',
    // At most once a day, because the condition comes and goes as the kubelet evicts pods.
    occurrence: `${what} ${now.slice(0, 10)}`,
    title: `${cluster}: ${what}`,
    text: remedy,
  }))
  return {
    due: [...timed.filter(({ at = now }) => at <= now).map(({ event }) => event), ...pressure],
    upcoming: timed.map(({ at = now }) => at).filter((at) => at > now),
  }
}

/** The notification that must be delivered a day before the volume is purged. A short-lived volume gets none. */
export function reminderOf(cluster: string, volume: ReleasedVolume): Event | undefined {
  return expiryEvents(cluster, volume).at(-1)?.event
}

/** The events about a runner's pass that failed, or that left expired volumes alone. */
export function passEvents({ cluster, failing, postponed }: VolumesReport): readonly Event[] {
  const failed: Event | undefined = failing && {
    type: 'volume.check-failed',
    occurrence: failing.since,
    title: `${cluster}: the runner cannot check the volumes`,
    text: `Since ${formatMinute(failing.since)}, new volumes may be unprotected and none is purged. The last error: ${failing.why}`,
  }
  const held: Event | undefined = postponed && {
    type: 'volume.purge-postponed',
    occurrence: postponed.since,
    title: `${cluster}: expired volumes are not purged`,
    text: `They keep their data and their space, because ${postponed.why}.\nThe runner purges them once that is fixed.`,
  }
  return [failed, held].filter((event) => event !== undefined)
}

function expiryEvents(cluster: string, volume: ReleasedVolume): readonly TimedEvent[] {
  const { name, claim = name, size, state, releasedAt, expiresAt, sharedWith } = volume
  if (state !== 'retained' || volume.shortLived || releasedAt === undefined || expiresAt === undefined) return []
  if (expiresAt === NEVER) return []
  const occurrence = `${name} ${expiresAt}`
  if (sharedWith !== undefined || volume.succeeded) {
    const { what, remedy } = sharedWith === undefined ? successorWarning(cluster, volume) : sharedStorageWarning(volume)
    return [{ event: { type: 'volume.purge-postponed', occurrence, title: `${cluster}: ${what}`, text: remedy } }]
  }
  const text = [
    `The volume ${name} (${size}) of ${claim} is kept until ${formatMinute(expiresAt)}; the runner purges it no sooner than a day after this message.`,
    `To get its data back, run \`${restoreCommand(cluster, volume)}\` on the runner.`,
    `To keep it longer, run \`slipway volumes keep ${cluster} ${name} --for 30d\`.`,
  ].join('\n')
  const title = `${cluster}: the claim ${claim} was deleted`
  const released: TimedEvent = { event: { type: 'volume.released', occurrence, title, text } }
  const reminderAt = after(expiresAt, -DAY_MS)
  // With a period of one day, the first notification is the reminder.
  if (reminderAt <= releasedAt) return [released]
  const reminder = `${cluster}: the volume of ${claim} expires within a day`
  return [released, { at: reminderAt, event: { type: 'volume.expiring', occurrence, title: reminder, text } }]
}

function purgeEvents(cluster: string, volume: ReleasedVolume): readonly TimedEvent[] {
  const at = stuckAt(volume)
  if (at === undefined) return []
  const { what, remedy } = stuckPurge(volume)
  const occurrence = `${volume.name} ${at}`
  return [{ at, event: { type: 'volume.purge-failed', occurrence, title: `${cluster}: ${what}`, text: remedy } }]
}
