import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { SimForge } from '../sim/forge.ts'
import { AUTHOR, type ForgeKind, REPOSITORY, startApp } from './app-on-forge.ts'
import { clusterText } from './cluster-text.ts'

/** The forge requests of one pull request. README.md explains each one; update it together with these numbers. */
export const REQUEST_BUDGET: Readonly<Record<ForgeKind, { readonly reads: number; readonly writes: number }>> = {
  github: { reads: 17, writes: 6 },
  gitlab: { reads: 21, writes: 3 },
}

/** The repository before the first pull request. */
export const INITIAL_FILES = { 'README.md': '# lab\n' }

/** Nodes in the cluster that each pull request adds. */
const NODES = 10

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
 * commit's own webhook. The CPU time is the app's alone if the forge runs in a separate process.
 * @param sim - Has a repository with {@link INITIAL_FILES}.
 */
export async function measureWebhook(
  sim: SimForge,
  { warmUp, rounds }: { readonly warmUp: number; readonly rounds: number },
): Promise<WebhookFigures> {
  await using cleanup = new AsyncDisposableStack()
  const running = await startApp(sim, cleanup)
  const computeMs: number[] = []
  const wallMs: number[] = []
  let [reads, writes] = [0, 0]
  let requests = new Map<string, number>()
  for (let round = 0; round < warmUp + rounds; round += 1) {
    // Pull requests that claim the same address or VM ID would replan each other.
    const files = { 'clusters/home/cluster.yaml': clusterText(NODES, round) }
    const counted = countRequests(sim.apiUrl)
    const [cpu, start] = [process.cpuUsage(), performance.now()]
    const { number } = await sim.openPullRequest(REPOSITORY, {
      branch: `add-${round}`,
      files,
      title: 'a cluster',
      author: AUTHOR,
    })
    await running.settle()
    const { user, system } = process.cpuUsage(cpu)
    const wall = performance.now() - start
    requests = counted.stop()
    const comments = await sim.comments(REPOSITORY, number)
    if (!comments.some(({ body }) => body.includes('a new cluster of 10 machines')))
      throw new Error(`pull request ${number} has no plan comment`)
    if (round < warmUp) continue
    computeMs.push((user + system) / 1000)
    wallMs.push(wall)
    const of = (read: boolean): number =>
      [...requests].reduce((sum, [name, count]) => sum + (isRead(name) === read ? count : 0), 0)
    reads = Math.max(reads, of(true))
    writes = Math.max(writes, of(false))
  }
  return { computeMs, wallMs, reads, writes, requests }
}

/** The app sends only queries to the GraphQL APIs, no mutations. */
function isRead(request: string): boolean {
  return request.startsWith('GET ') || request.endsWith('/graphql')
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
