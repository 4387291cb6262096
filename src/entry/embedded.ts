import type { App } from '../app/app.ts'
import { findRepositories } from '../app/repository/find-repositories.ts'
import { createToken } from '../app/runner-api/enroll-runner.ts'
import { keys, type RunnerDocument } from '../app/state/documents.ts'
import { Problem } from '../core/base/problem.ts'
import type { Log } from '../ports/log.ts'
import { type AppConfig, readConfig } from './config.ts'
import { openApp, serve } from './node.ts'
import { fetchTrusting } from './private-ca.ts'
import { wireHandler } from './wire-app.ts'

const LOOPBACK = /^(?:localhost|127(?:\.\d+){3}|::1)$/

/**
 * Reads the settings of an app that shares its process with a runner.
 * @param file - The settings file, for error messages.
 * @throws Problem `app.settings`
 */
export function readEmbeddedConfig(environment: Parameters<typeof readConfig>[0], file: string): AppConfig {
  const invalid = (what: string, remedy: string): Problem =>
    new Problem({ code: 'app.settings', what, where: file, remedy, retry: 'never' })
  let config: AppConfig
  try {
    config = readConfig(environment)
  } catch (error) {
    throw error instanceof Problem
      ? invalid(error.what, 'Run `slipway setup`, or fix these settings in that file or in the environment.')
      : error
  }
  if (LOOPBACK.test(config.listen.host)) return config
  throw invalid(
    'SLIPWAY_LISTEN is not a loopback address, and this process holds the keys to your machines',
    'Use 127.0.0.1:PORT. To reach the dashboard from the LAN, set SLIPWAY_DASHBOARD_LISTEN=ADDRESS:PORT.',
  )
}

/** Starts the app, and gives a runner in this process what it needs to enroll and to poll. */
export async function serveEmbedded(config: AppConfig, log: Log) {
  const serving = await serve(config, log)
  const { host, port } = serving.address
  return {
    url: `${config.tls ? 'https' : 'http'}://${host.includes(':') ? `[${host}]` : host}:${port}`,
    ...runnerAccess(serving.app, (request) => serving.handle(request)),
    [Symbol.asyncDispose]: () => serving.stop(),
  }
}

/** Like {@link serveEmbedded}, but it does not listen, and leaves its tasks to the next start. */
export async function openEmbedded(config: AppConfig, log: Log) {
  const built = await openApp(config, log)
  const handler = wireHandler(built.app, config, { fetchTrusting })
  return {
    app: built.app,
    ...runnerAccess(built.app, async (request) => handler.fetch(request)),
    [Symbol.asyncDispose]: () => built.close(),
  }
}

function runnerAccess(app: App, handle: (request: Request) => Promise<Response>) {
  return {
    transport: (url: URL, init: RequestInit): Promise<Response> => handle(new Request(url, init)),
    async enrolledRepositories(runner: string): Promise<readonly string[]> {
      const stored = (await app.store.get<RunnerDocument>(keys.runner(runner)))?.value
      return stored === undefined || stored.revoked !== undefined ? [] : stored.repositories.map(({ id }) => id)
    },
    async defaultBranches(): Promise<ReadonlyMap<string, string>> {
      return new Map((await findRepositories(app, [])).map(({ id, defaultBranch }) => [id, defaultBranch]))
    },
    async createToken(repository: string): Promise<string> {
      return (await createToken(app, await findRepositories(app, [repository]))).token
    },
  }
}
