import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import type { App } from '../app/app.ts'
import { validatedStore } from '../app/state/validated-store.ts'
import { Problem } from '../core/base/problem.ts'
import { ManifestCache } from '../review/resolver/cache.ts'
import { buildDashboardHandler, buildHandler } from '../http/handler.ts'
import { destinationsFrom } from '../notify/index.ts'
import type { Clock } from '../ports/clock.ts'
import type { Random } from '../ports/random.ts'
import type { AppConfig } from './config.ts'
import { dashboardOptions } from './dashboard-options.ts'
import type { Network } from './forges/definition.ts'
import { configuredForges } from './forges/index.ts'

export const systemClock: Clock = {
  now: () => Date.now(),
  // An abort ends the wait without an error.
  sleep: (ms, signal) => sleep(ms, undefined, signal ? { signal } : {}).catch(() => undefined),
}

const systemRandom: Random = {
  bytes: (length) => randomBytes(length),
  id: () => idFrom(randomBytes(18)),
}

/** Base64url, except that a leading `-` is replaced: a command would take the ID for an option. */
export function idFrom(bytes: Buffer): string {
  return bytes.toString('base64url').replace(/^-/, 'A')
}

/** What differs between Node and Cloudflare Workers. `store` is the adapter itself. */
export type Runtime = Pick<App, 'store' | 'scheduler' | 'log' | 'clock' | 'signer'>

/** Turns the settings into an app. Every entry point uses it, so a setting that is wired here works in all of them. */
export function wireApp(config: AppConfig, runtime: Runtime, network: Network = {}): App {
  const { publicUrl, docsUrl, polling, catchUpIntervalMs } = config
  return {
    ...runtime,
    forges: new Map(configuredForges(config).map((forge) => [forge.name, forge.connect(network)])),
    store: validatedStore(runtime.store, runtime.log),
    random: systemRandom,
    manifestCache: new ManifestCache(),
    destinations: destinationsFrom(config.notify ?? {}, runtime.clock),
    settings: {
      publicUrl,
      ...(docsUrl !== undefined && { docsUrl }),
      ...(config.localOnly && { localOnly: true }),
      hasDashboard: dashboardOptions(config, network) !== undefined,
      ...(polling !== undefined && { polling }),
      ...(catchUpIntervalMs !== undefined && { catchUpIntervalMs }),
      ...(config.serves && { serves: config.serves }),
      ...(config.deployKeys && { deployKeys: config.deployKeys }),
    },
  }
}

/** The app's HTTP routes, with the options that the settings give them. */
export function wireHandler(app: App, config: AppConfig, network: Network = {}): ReturnType<typeof buildHandler> {
  return buildHandler(app, { ...config, dashboard: dashboardOptions(config, network) })
}

/**
 * The routes of the dashboard's own listener.
 * @throws Problem `app.settings` if there is no way to sign in.
 */
export function wireDashboardHandler(app: App, config: AppConfig, network: Network): ReturnType<typeof buildHandler> {
  const options = dashboardOptions(config, network)
  if (options !== undefined) return buildDashboardHandler(app, options)
  throw new Problem({
    code: 'app.settings',
    what: 'the dashboard has no way to sign in',
    where: 'SLIPWAY_DASHBOARD_LISTEN',
    remedy: 'Set SLIPWAY_DASHBOARD_TOKEN to the output of `openssl rand -hex 32`.',
    retry: 'never',
  })
}
