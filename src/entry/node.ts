import { setTimeout as sleep } from 'node:timers/promises'
import type { App } from '../app/app.ts'
import { resumeWork } from '../app/background/resume.ts'
import { runTask } from '../app/background/run-task.ts'
import type { Clock } from '../ports/clock.ts'
import type { Log } from '../ports/log.ts'
import { signerFrom } from '../secrets/signing.ts'
import { openDatabase } from '../store/open-database.ts'
import type { AppConfig } from './config.ts'
import { listen, type Listener } from './listener.ts'
import { openScheduler } from './open-scheduler.ts'
import { fetchTrusting } from './private-ca.ts'
import type { ListenAddress } from './settings/app.ts'
import { systemClock, wireApp, wireDashboardHandler, wireHandler } from './wire-app.ts'

/** Grace period for running work at shutdown. An interrupted task is retried after the next start. */
const STOP_MS = 10_000

export interface BuiltApp {
  readonly app: App
  /** Resumes the stored work and starts running tasks in this process. Without it, tasks are only stored. */
  startTasks(): Promise<void>
  /** Leaves tasks that have not started to the next start. */
  stopSoon(): void
  /** Gives running tasks {@link STOP_MS} to finish, and closes the store. */
  close(): Promise<void>
}

/** Wires the app to the real forges and the database without listening. Used by `serve` and by CLI commands. */
export async function openApp(config: AppConfig, log: Log, clock: Clock = systemClock): Promise<BuiltApp> {
  const signer = await signerFrom(config.signingKey)
  const database = await openDatabase(config.database)
  const scheduler = await openScheduler(database, log)
  let stopped: Promise<unknown> | undefined
  const stop = () =>
    (stopped ??= scheduler.stop().catch((error: unknown) => log.error('failed to stop the scheduler', { error })))
  const app = wireApp(config, { store: database.store, scheduler, clock, log, signer }, { fetchTrusting })
  return {
    app,
    async startTasks() {
      await resumeWork(app)
      scheduler.start((run) => runTask(app, run))
    },
    stopSoon: () => void stop(),
    async close() {
      const waiting = new AbortController()
      const deadline = sleep(STOP_MS, undefined, { signal: waiting.signal }).catch(() => undefined)
      await Promise.race([stop(), deadline])
      waiting.abort()
      await database.close()
    },
  }
}

export interface Serving {
  readonly app: App
  /** The listening address, with the actual port. */
  readonly address: ListenAddress
  /** Serves a request in this process, without a socket. */
  handle(request: Request): Promise<Response>
  stop(): Promise<void>
}

/** Starts the app: listens, runs scheduled tasks, and stops gracefully when asked. */
export async function serve(config: AppConfig, log: Log, clock: Clock = systemClock): Promise<Serving> {
  const built = await openApp(config, log, clock)
  const { app } = built
  const handler = wireHandler(app, config, { fetchTrusting })
  const listeners: Listener[] = []
  const close = async (): Promise<void> => {
    built.stopSoon()
    await Promise.all(listeners.map((listener) => listener.close()))
    await built.close()
  }
  const open = async (routes: typeof handler, address: ListenAddress, setting: string): Promise<ListenAddress> => {
    const listener = await listen((request) => routes.fetch(request), { address, setting, tls: config.tls }, log)
    listeners.push(listener)
    return listener.address
  }
  try {
    await built.startTasks()
    const address = await open(handler, config.listen, 'SLIPWAY_LISTEN')
    if (config.dashboardListen !== undefined)
      await open(
        wireDashboardHandler(app, config, { fetchTrusting }),
        config.dashboardListen,
        'SLIPWAY_DASHBOARD_LISTEN',
      )
    return {
      app,
      address,
      handle: async (request) => handler.fetch(request),
      async stop() {
        await close()
        log.info('stopped')
      },
    }
  } catch (error) {
    await close()
    throw error
  }
}
