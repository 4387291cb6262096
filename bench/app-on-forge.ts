import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { serve as listen } from '@hono/node-server'
import { remoteForge } from '../sim/forge-control.ts'
import type { Files, SimForge } from '../sim/forge.ts'
import type { App } from '../src/app/app.ts'
import { runTask } from '../src/app/background/run-task.ts'
import { readConfig } from '../src/entry/config.ts'
import { openApp } from '../src/entry/node.ts'
import { buildHandler } from '../src/http/handler.ts'
import { sqliteStore } from '../src/store/sqlite.ts'
import { taskQueue } from '../src/store/task-queue.ts'
import { appSettings } from './app-settings.ts'

export const FORGES = ['github', 'gitlab'] as const
export type ForgeKind = (typeof FORGES)[number]

export const REPOSITORY = 'home/lab'
export const AUTHOR = 'ada'

/** Longer than the pauses between comment edits, and shorter than the interval of any periodic task. */
const SETTLE_MS = 10_000

/** Starts a simulated forge with one repository. It has its own process, so that its CPU time is not counted. */
export async function startForge(kind: ForgeKind, files: Files, cleanup: AsyncDisposableStack): Promise<SimForge> {
  const child = spawn(process.execPath, [join(import.meta.dirname, `../sim/${kind}/main.ts`)], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  cleanup.defer(() => void child.kill('SIGTERM'))
  return withRepository(await remoteForge(await controlUrl(child.stdout)), files)
}

/** Creates the repository and its author. */
export async function withRepository(sim: SimForge, files: Files): Promise<SimForge> {
  await sim.createUser(AUTHOR)
  await sim.createRepo(REPOSITORY, files)
  await sim.grant(REPOSITORY, AUTHOR, 'admin')
  return sim
}

export interface RunningApp {
  readonly app: App
  /** Runs the tasks that webhooks have caused, skipping the pauses between them. Throws if the app logged a failure. */
  settle(): Promise<void>
  /** Moves the app's clock forward. */
  skip(ms: number): void
}

/** Starts the app in this process, with SQLite on disk. It receives the forge's webhooks, and runs tasks on request. */
export async function startApp(sim: SimForge, cleanup: AsyncDisposableStack): Promise<RunningApp> {
  const directory = mkdtempSync(join(tmpdir(), 'slipway-bench-'))
  cleanup.defer(() => rmSync(directory, { recursive: true, force: true }))
  const database = join(directory, 'app.sqlite')
  const errors: string[] = []
  const fail = (message: string, fields?: unknown): void =>
    void errors.push(`${message} ${String(Object(fields)['error'])}`)
  const log = { info: () => undefined, warn: fail, error: fail }
  const built = await openApp(readConfig(await appSettings(sim, database)), log)
  cleanup.defer(() => built.close())
  const tasks = sqliteStore(database)
  cleanup.defer(() => tasks.close())

  let skippedMs = 0
  const skip = (ms: number): void => void (skippedMs += Math.max(0, ms))
  const clock = { now: () => Date.now() + skippedMs, sleep: async (ms: number) => skip(ms) }
  const now = async (): Promise<string> => new Date(clock.now()).toISOString()
  const queue = taskQueue({ ...tasks, now })
  const app: App = { ...built.app, clock, store: { ...built.app.store, now }, scheduler: queue }
  const handler = buildHandler(app)
  // Webhooks wait until no task is due. Otherwise the machine's speed would decide which tasks are merged into one run.
  const webhooks: Request[] = []
  const hold = async (request: Request): Promise<Response> => {
    const { url, headers } = request
    webhooks.push(new Request(url, { method: 'POST', headers, body: await request.arrayBuffer() }))
    return new Response(null, { status: 202 })
  }
  const server = listen({ fetch: hold, overrideGlobalObjects: false, hostname: '127.0.0.1', port: 0 })
  cleanup.defer(() => new Promise((resolve) => server.close(() => resolve())))
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  await sim.setWebhook(`http://127.0.0.1:${port}/webhooks/${sim.kind}`, (await sim.credentials()).webhookSecret)

  async function settle(): Promise<void> {
    for (;;) {
      await sim.webhooksSettled()
      if (errors.length > 0) throw new Error(`the app failed: ${errors.join('; ')}`)
      for (const webhook of webhooks.splice(0)) {
        const { ok, status } = await handler.fetch(webhook)
        if (!ok) throw new Error(`the app responded to a webhook with ${status}`)
      }
      if (!(await isTaskDue())) return
      do await queue.runDue((run) => runTask(app, run), 100)
      while (await isTaskDue())
    }
  }

  /** Skips a short pause before the next task. */
  async function isTaskDue(): Promise<boolean> {
    const waitMs = Date.parse((await queue.nextDue()) ?? '') - clock.now()
    if (waitMs <= SETTLE_MS) skip(waitMs)
    return waitMs <= SETTLE_MS
  }
  return { app, settle, skip }
}

async function controlUrl(output: NodeJS.ReadableStream): Promise<string> {
  for await (const line of createInterface({ input: output })) {
    const said = JSON.parse(line) as { readonly ready?: boolean; readonly controlUrl?: string }
    if (said.ready === true && said.controlUrl !== undefined) return said.controlUrl
  }
  throw new Error('the simulated forge exited before it was ready')
}
