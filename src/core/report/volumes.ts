import { count } from '../base/count.ts'
import { formatMinute, type Instant } from '../base/instant.ts'
import type { ReleasedVolume, VolumeFacts } from '../model/facts.ts'
import { NEVER } from '../model/retention.ts'

/** Provisioners delete a volume within a minute or two. */
const PURGE_STUCK_MS = 15 * 60_000

interface Warning {
  readonly what: string
  readonly remedy: string
}

export function restoreCommand(cluster: string, { name }: ReleasedVolume): string {
  return `slipway volumes restore ${cluster} ${name}`
}

/** `3 volumes protected for 7d, 1 not protected` */
export function describeProtection({ retention, protected: safe, unprotected }: VolumeFacts): string {
  const period = retention === undefined ? '' : ` for ${retention.days}d`
  const counts = `${count(safe, 'volume')} protected${period}, ${unprotected} not protected`
  return retention === undefined ? `${counts}; retention is off` : counts
}

/** What will happen to a released volume, for a table cell. */
export function describeExpiry({ state, expiresAt, sharedWith, succeeded }: ReleasedVolume, now: number): string {
  if (state === 'purging') return 'being purged'
  if (state === 'restoring') return 'never: a restore is unfinished'
  if (expiresAt === NEVER) return 'never: kept for good'
  if (sharedWith !== undefined) return `not while ${sharedWith} exists`
  if (succeeded) return 'not while a new claim has its name'
  if (expiresAt === undefined) return 'not set yet'
  return `${formatMinute(expiresAt)}${Date.parse(expiresAt) <= now ? ' (expired)' : ''}`
}

/** `retained until 2026-11-28 12:00 UTC` */
export function describeKeeping({ expiresAt }: ReleasedVolume): string {
  if (expiresAt === undefined) return 'retained, and has no expiry yet'
  return expiresAt === NEVER ? 'kept for good' : `retained until ${formatMinute(expiresAt)}`
}

/** When a purge that is still running counts as stuck. */
export function stuckAt({ purgeStartedAt }: ReleasedVolume): Instant | undefined {
  return purgeStartedAt && new Date(Date.parse(purgeStartedAt) + PURGE_STUCK_MS).toISOString()
}

export function stuckPurge({ name, node }: ReleasedVolume): Warning {
  const where = node === undefined ? '' : `, and ${node} must be a running node`
  return {
    what: `the purge of ${name} has not finished`,
    remedy: `See \`kubectl describe pv ${name}\`. Its provisioner must be running${where}.`,
  }
}

export function sharedStorageWarning({ name, sharedWith }: ReleasedVolume): Warning {
  return {
    what: `${name} is not purged, because the PersistentVolume ${sharedWith} may name the same storage`,
    remedy: `If you recovered the data by hand, remove the old object with \`kubectl delete pv ${name}\`, which deletes no data.`,
  }
}

export function successorWarning(cluster: string, volume: ReleasedVolume): Warning {
  return {
    what: `the claim ${volume.claim} was created again without its earlier data, so ${volume.name} is not purged`,
    remedy: `To get the data back, run \`${restoreCommand(cluster, volume)}\` on the runner. If you do not need it, run \`slipway volumes purge ${cluster} ${volume.name}\`.`,
  }
}

/** One warning for each node that is short of disk space and holds released volumes. */
export function diskPressureWarnings(cluster: string, released: readonly ReleasedVolume[]): readonly Warning[] {
  const held = released.filter(({ state, diskPressure }) => state === 'retained' && diskPressure === true)
  return [...new Set(held.map(({ node }) => node))].map((node) => ({
    what: `${node} is short of disk space and holds released volumes`,
    remedy: `Slipway never purges to free space. Purge those that you do not need: \`slipway volumes purge ${cluster} VOLUME\`.`,
  }))
}

export function moveWarnings(cluster: string, { moving = [] }: VolumeFacts): readonly Warning[] {
  return moving.map(({ name, claim = name, from, to }) => ({
    what: `the move of ${claim} from ${from} to ${to} is unfinished, and its pods wait for it`,
    remedy: `If no run is in progress, the next one completes it. To give it up, run \`slipway volumes move ${cluster} ${name} --cancel\`.`,
  }))
}

/** What the user should act on, apart from the released volumes themselves. */
export function volumeWarnings(cluster: string, released: readonly ReleasedVolume[], now: number): readonly Warning[] {
  const isPast = (time: Instant | undefined, byMs = 0): boolean => time !== undefined && Date.parse(time) + byMs <= now
  const shared = released.filter(({ sharedWith }) => sharedWith !== undefined)
  const overdue = released.filter(
    ({ state, expiresAt, sharedWith, succeeded }) =>
      state === 'retained' && sharedWith === undefined && !succeeded && isPast(expiresAt, PURGE_STUCK_MS),
  )
  const notPurged: Warning = {
    what: `${count(overdue.length, 'expired volume')} still ${overdue.length === 1 ? 'takes' : 'take'} up space`,
    remedy:
      "Only a running runner or `slipway apply` purges, and only as `allow.purgeVolumesAfter` in runner.yaml permits. The runner's log says why it postpones a purge.",
  }
  return [
    ...released.filter((volume) => isPast(stuckAt(volume))).map(stuckPurge),
    ...shared.map(sharedStorageWarning),
    ...released
      .filter(({ succeeded, expiresAt }) => succeeded === true && expiresAt !== NEVER)
      .map((volume) => successorWarning(cluster, volume)),
    ...diskPressureWarnings(cluster, released),
    ...(overdue.length === 0 ? [] : [notPurged]),
  ]
}
