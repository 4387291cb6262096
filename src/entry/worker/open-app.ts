import { createPrivateKey } from 'node:crypto'
import { resumeWork } from '../../app/background/resume.ts'
import { runTask } from '../../app/background/run-task.ts'
import { signerFrom } from '../../secrets/signing.ts'
import { durableObjectStore, type SqlStorage } from '../../store/durable-object.ts'
import { type AppConfig, readConfig, secretsOf } from '../config.ts'
import { jsonLog } from '../log.ts'
import { systemClock, wireApp, wireHandler } from '../wire-app.ts'
import { alarmScheduler, type AlarmStorage } from './alarm-scheduler.ts'

/** The part of Cloudflare's `DurableObjectState` that the app uses. */
export interface ObjectState {
  readonly storage: AlarmStorage & { readonly sql: SqlStorage }
}

export interface WorkerApp {
  fetch(request: Request): Promise<Response>
  alarm(): Promise<void>
}

const platformFetch = fetch.bind(globalThis)

/**
 * Starts the app in a Durable Object. Logs the reason and returns `undefined` if it cannot.
 * @param version - Changes with every deployment, including that of a secret. Without it, every start resumes the work.
 */
export async function openWorkerApp(
  { storage }: ObjectState,
  bindings: Readonly<Record<string, unknown>>,
  version: string | undefined,
): Promise<WorkerApp | undefined> {
  let log = jsonLog(print)
  try {
    const config = readWorkerConfig(bindings)
    log = jsonLog(print, secretsOf(config))
    const store = durableObjectStore(storage.sql)
    const scheduler = alarmScheduler(store, storage, platformFetch, log)
    // Replacing the global puts every library under the budget. A deployment has only this one object.
    globalThis.fetch = scheduler.fetch
    const signer = await signerFrom(config.signingKey)
    const app = wireApp(withPkcs8Key(config), { store, scheduler, clock: systemClock, log, signer })
    if (version === undefined || store.deployedVersion() !== version) {
      await resumeWork(app)
      if (version !== undefined) store.recordDeployedVersion(version)
      log.info('resumed the stored work', { version })
    }
    const handler = wireHandler(app, config)
    return {
      async fetch(request) {
        await scheduler.ensureAlarm().catch((error: unknown) => log.error('cannot set the alarm', { error }))
        return handler.fetch(request)
      },
      alarm: () => scheduler.runAlarm((run) => runTask(app, run)),
    }
  } catch (error) {
    log.error('cannot start', { error })
    return undefined
  }
}

function print(line: string): void {
  console.log(line.trimEnd())
}

/** A variable in `wrangler.jsonc` may be a JSON number. The object's own storage is the database. */
function readWorkerConfig(bindings: Readonly<Record<string, unknown>>): AppConfig {
  const variables = Object.entries(bindings).flatMap(([name, value]) =>
    typeof value === 'object' ? [] : [[name, String(value as string | number | boolean)] as const],
  )
  return readConfig({ ...Object.fromEntries(variables), SLIPWAY_DATABASE: 'durable-object' })
}

/** GitHub issues PKCS#1 keys, which Web Crypto cannot import. */
function withPkcs8Key(config: AppConfig): AppConfig {
  if (config.github === undefined) return config
  const key = createPrivateKey(config.github.privateKey.replaceAll(String.raw`\n`, '\n'))
  return { ...config, github: { ...config.github, privateKey: String(key.export({ type: 'pkcs8', format: 'pem' })) } }
}
