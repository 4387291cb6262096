import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { AUTHOR, type ForgeKind, REPOSITORY, startApp, startForge } from './app-on-forge.ts'
import { clusterText } from './cluster-text.ts'

/** Measured pull requests, after the warm-up. */
const ROUNDS = 30
const WARM_UP = 8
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
 * commit's own webhook. The forge runs in a separate process, so the CPU time is the app's alone.
 */
export async function measureWebhook(kind: ForgeKind): Promise<WebhookFigures> {
  await using cleanup = new AsyncDisposableStack()
  const sim = await startForge(kind, { 'README.md': '# lab\n' }, cleanup)
  const running = await startApp(sim, cleanup)
  const computeMs: number[] = []
  const wallMs: number[] = []
  let [reads, writes] = [0, 0]
  let requests = new Map<string, number>()
  for (let round = 0; round < WARM_UP + ROUNDS; round += 1) {
    const files = { 'clusters/home/cluster.yaml': clusterText(NODES) }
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
    if (round < WARM_UP) continue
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
