import type { Clock } from '../ports/clock.ts'
import type { Destination } from '../ports/destination.ts'
import type { Forge, ForgeName, RepoRef } from '../ports/forge.ts'
import type { Log } from '../ports/log.ts'
import type { Random } from '../ports/random.ts'
import type { Scheduler } from '../ports/scheduler.ts'
import type { Store } from '../ports/store.ts'
import type { ManifestCache } from '../review/resolver/cache.ts'
import { Problem } from '../core/base/problem.ts'
import type { Signer } from '../secrets/signing.ts'

export interface Settings {
  /** The URL at which users and runners reach this app, without a trailing slash. */
  readonly publicUrl: string
  /** `publicUrl` works only on the app's own machine, so nothing that leaves the machine may link to it. */
  readonly localOnly?: true
  /** Users can sign in to the dashboard. */
  readonly hasDashboard?: boolean
  /** URL of the documentation that reports link to. */
  readonly docsUrl?: string
  /** No webhooks arrive, so changes are found only by polling the forges. */
  readonly polling?: boolean
  /** How often each repository is checked for changes. The default is 4 minutes, or 20 seconds with `polling`. */
  readonly catchUpIntervalMs?: number
  /** `manual`: the app has no permission for deploy keys, so the user adds and removes them. */
  readonly deployKeys?: 'manual'
  /** Limits the app to a list of repositories, which may change while it runs. */
  readonly serves?: (repo: RepoRef & { readonly fullName?: string }) => boolean
}

/** The dependencies of the use cases. `entry` builds the real ones. */
export interface App {
  readonly forges: ReadonlyMap<ForgeName, Forge>
  readonly store: Store
  readonly scheduler: Scheduler
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  readonly signer: Signer
  readonly settings: Settings
  /** Shared by all reviews. Without it, each starts cold. */
  readonly manifestCache?: ManifestCache
  /** Where notifications go. */
  readonly destinations?: readonly Destination[]
}

export function forgeOf(app: App, repo: RepoRef): Forge {
  const forge = app.forges.get(repo.forge)
  if (forge) return forge
  throw new Problem({
    code: 'app.forge-not-configured',
    what: `cannot access repository ${repo.forge}/${repo.id}: this app is not connected to ${repo.forge}`,
    remedy: `Start the app with the SLIPWAY_${repo.forge.toUpperCase()}_ settings, or revoke the runners that are enrolled for that repository.`,
    retry: 'later',
  })
}

/** Adds milliseconds to a timestamp. */
export function after(instant: string, ms: number): string {
  return new Date(Date.parse(instant) + ms).toISOString()
}

/** The longest backoff that the app uses. */
const LONGEST_WAIT_MS = 3_600_000

/**
 * True if `notBefore` has passed. Also true if it is further ahead than any backoff: it was then written while the
 * clock was ahead, and would block until that date.
 */
export function isDue(notBefore: string, now: string, longestMs = LONGEST_WAIT_MS): boolean {
  return notBefore <= now || notBefore > after(now, longestMs)
}
