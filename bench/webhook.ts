import { spawn } from 'node:child_process'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { mkdtempSync, rmSync } from 'node:fs'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { serve as listen } from '@hono/node-server'
import { remoteForge } from '../sim/forge-control.ts'
import type { SimForge } from '../sim/forge.ts'
import type { App } from '../src/app/app.ts'
import { runTask } from '../src/app/background/run-task.ts'
import { readConfig } from '../src/entry/config.ts'
import { openApp } from '../src/entry/node.ts'
import { buildHandler } from '../src/http/handler.ts'
import type { Clock } from '../src/ports/clock.ts'
import { sqliteStore } from '../src/store/sqlite.ts'
import { taskQueue } from '../src/store/task-queue.ts'
import { appSettings } from './app-settings.ts'
import { clusterText } from './cluster-text.ts'

/** Measured pull requests, after the warm-up. */
const ROUNDS = 30
const WARM_UP = 8
/** Nodes in the cluster that each pull request adds. */
const NODES = 10
/** Speeds up the app's clock to shorten the pauses between comment edits. */
const SPEED = 20
const FULL = 'home/lab'
const AUTHOR = 'ada'

export interface WebhookFigures {
  /** The app's CPU time per pull request, in milliseconds, in order of measurement. */
  readonly computeMs: readonly number[]
  /** Wall time from the push to the last update, in the same order. */
  readonly wallMs: readonly number[]
  /** The most forge requests that one pull request caused. */
  readonly reads: number
  readonly writes: number
  /** Request counts of the last pull request, by `GET /repos/…`. */
  readonly requests: ReadonlyMap<string, number>
}

/**
 * Measures a pull request that adds a cluster, from its webhook to the comment, check and bundle commit, including that
 * commit's own webhook. The forge runs in a separate process, so the CPU time is the app's alone.
 */
export async function measureWebhook(kind: 'github' | 'gitlab'): Promise<WebhookFigures> {
  const child = spawn(process.execPath, [join(import.meta.dirname, `../sim/${kind}/main.ts`)], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const folder = mkdtempSync(join(tmpdir(), 'slipway-bench-'))
  try {
    const sim = await remoteForge(await controlUrl(child.stdout))
    return await measure(sim, join(folder, 'app.sqlite'))
  } finally {
    child.kill('SIGTERM')
    rmSync(folder, { recursive: true, force: true })
  }
}

async function measure(sim: SimForge, database: string): Promise<WebhookFigures> {
  await sim.createUser(AUTHOR)
  await sim.createRepo(FULL, { 'README.md': '# lab\n' })
  await sim.grant(FULL, AUTHOR, 'admin')
  const config = readConfig(await appSettings(sim, database))
  const errors: string[] = []
  const log = {
    info: () => undefined,
    warn: (message: string) => void errors.push(message),
    error: (message: string, fields?: unknown) => void errors.push(`${message} ${String(Object(fields)['error'])}`),
  }
  const built = await openApp(config, log)
  // The same app, but with a way to wait for its background work.
  const clock = fastClock()
  const now = async (): Promise<string> => new Date(clock.now()).toISOString()
  const tasks = sqliteStore(database)
  const queue = taskQueue({ ...tasks, now })
  const app: App = { ...built.app, clock, store: { ...built.app.store, now }, scheduler: queue }
  const handler = buildHandler(app)
  const server = listen({ fetch: (request) => handler.fetch(request), hostname: '127.0.0.1', port: 0 })
  const settled = async (): Promise<void> => {
    for (;;) {
      await sim.webhooksSettled()
      const next = await queue.nextDue()
      if (next === undefined) return
      await clock.sleep(Math.max(0, Date.parse(next) - clock.now()))
      await queue.runDue((run) => runTask(app, run), 100)
    }
  }

  const computeMs: number[] = []
  const wallMs: number[] = []
  let [reads, writes] = [0, 0]
  let requests = new Map<string, number>()
  try {
    await new Promise<void>((resolve) => server.once('listening', () => resolve()))
    const { port } = server.address() as AddressInfo
    await sim.setWebhook(`http://127.0.0.1:${port}/webhooks/${sim.kind}`, (await sim.credentials()).webhookSecret)
    for (let round = 0; round < WARM_UP + ROUNDS; round += 1) {
      const files = { 'clusters/home/cluster.yaml': clusterText(NODES) }
      const counted = countRequests(sim.apiUrl)
      const [cpu, start] = [process.cpuUsage(), performance.now()]
      const { number } = await sim.openPullRequest(FULL, {
        branch: `add-${round}`,
        files,
        title: 'a cluster',
        author: AUTHOR,
      })
      await settled()
      const { user, system } = process.cpuUsage(cpu)
      const wall = performance.now() - start
      requests = counted.stop()
      const comments = await sim.comments(FULL, number)
      if (!comments.some(({ body }) => body.includes('a new cluster of 10 machines')) || errors.length > 0)
        throw new Error(`pull request ${number} has no plan comment: ${errors.join('; ')}`)
      if (round < WARM_UP) continue
      computeMs.push((user + system) / 1000)
      wallMs.push(wall)
      const of = (read: boolean): number =>
        [...requests].reduce((sum, [name, count]) => sum + (isRead(name) === read ? count : 0), 0)
      reads = Math.max(reads, of(true))
      writes = Math.max(writes, of(false))
    }
  } finally {
    await new Promise((resolve) => server.close(resolve))
    tasks.close()
    await built.close()
  }
  return { computeMs, wallMs, reads, writes, requests }
}

/** The app sends only queries to the GraphQL APIs, no mutations. */
function isRead(request: string): boolean {
  return request.startsWith('GET ') || request.endsWith('/graphql')
}

/** A clock that runs {@link SPEED} times as fast as real time. */
function fastClock(): Clock {
  const start = Date.now()
  return {
    now: () => start + (Date.now() - start) * SPEED,
    sleep: (ms, signal) => sleep(ms / SPEED, undefined, signal ? { signal } : {}).catch(() => undefined),
  }
}

/** Counts this process's requests to a server, regardless of the HTTP library. */
function countRequests(apiUrl: string): { stop(): Map<string, number> } {
  const origin = new URL(apiUrl).origin
  const counts = new Map<string, number>()
  const onRequest = (message: unknown): void => {
    const { request } = message as { request: { method: string; origin: string | URL; path: string } }
    if (new URL(request.origin).origin !== origin) return
    const name = `${request.method} ${
      request.path
        .split('?')[0]
        ?.replaceAll(/\b[0-9a-f]{40}\b/g, '{sha}')
        .replaceAll(/\/\d+(?=\/|$)/g, '/{n}') ?? ''
    }`
    counts.set(name, (counts.get(name) ?? 0) + 1)
  }
  subscribe('undici:request:create', onRequest)
  return {
    stop() {
      unsubscribe('undici:request:create', onRequest)
      return counts
    },
  }
}

async function controlUrl(output: NodeJS.ReadableStream): Promise<string> {
  for await (const line of createInterface({ input: output })) {
    const said = JSON.parse(line) as { readonly ready?: boolean; readonly controlUrl?: string }
    if (said.ready === true && said.controlUrl !== undefined) return said.controlUrl
  }
  throw new Error('the simulated forge exited before it was ready')
}
