import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import * as z from 'zod'
import { bundleWorker } from '../scripts/bundle-worker.ts'
import type { SimCheck } from '../sim/forge.ts'
import { startWorkerd } from '../test/integration/worker/workerd.ts'
import { collectedLog } from '../test/support/collected-log.ts'
import { freePort } from '../test/support/free-port.ts'
import { AUTHOR, REPOSITORY } from './app-on-forge.ts'
import { appSettings } from './app-settings.ts'
import { deploymentFile, startForgeWithManifests } from './manifest-repository.ts'
import { goal } from './measure.ts'

/** With their kustomizations, the second size is just below the limit of 5,000 files, and the third is above it. */
const SIZES = [2_000, 3_900, 4_200]
/** As many as a Worker reviews at once. They start on empty caches, and a third follows. */
const CONCURRENT = 2
const LIMIT_MB = 128
const SAMPLE_MS = 250
const TIMEOUT_MS = 180_000

/** Measures the heap of the shipped Worker on workerd while it reviews pull requests. */
export async function benchWorkerMemory(): Promise<void> {
  console.log('memory of the Worker during reviews')
  const built = mkdtempSync(join(tmpdir(), 'slipway-bench-'))
  try {
    await bundleWorker(built)
    for (const manifests of SIZES) await measure(built, manifests)
  } finally {
    rmSync(built, { recursive: true, force: true })
  }
}

async function measure(built: string, manifests: number): Promise<void> {
  await using cleanup = new AsyncDisposableStack()
  const sim = await startForgeWithManifests('github', manifests, cleanup)
  const { SLIPWAY_DATABASE: _, ...settings } = await appSettings(sim, '')
  const inspectorPort = await freePort()
  const { log, lines } = collectedLog()
  const worker = cleanup.use(await startWorkerd(built, settings, log, { inspectorPort }))
  await sim.setWebhook(`${worker.url}/webhooks/github`, (await sim.credentials()).webhookSecret)
  await fetch(`${worker.url}/healthz`)
  const heapMb = await inspectHeap(inspectorPort, cleanup)
  const idle = await heapMb()

  let peak = idle
  async function review(indexes: readonly number[]): Promise<SimCheck | undefined> {
    const heads: string[] = []
    for (const index of indexes) {
      const change = { branch: `b-${index}`, files: deploymentFile(index, 'next'), title: 'Update', author: AUTHOR }
      heads.push((await sim.openPullRequest(REPOSITORY, change)).headSha)
    }
    for (const end = Date.now() + TIMEOUT_MS; Date.now() < end; await sleep(SAMPLE_MS)) {
      peak = Math.max(peak, await heapMb())
      const checks = await Promise.all(heads.map(async (head) => (await sim.checks(REPOSITORY, head)).at(-1)))
      if (checks.every((check) => check?.state === 'success' || check?.state === 'failure')) return checks[0]
    }
    throw new Error(`the Worker published no check: ${lines.join('\n')}`)
  }
  await review(Array.from({ length: CONCURRENT }, (__, index) => index))
  const check = await review([CONCURRENT])
  const retained = await heapMb()
  console.log(
    `  ${manifests} manifests: idle ${idle.toFixed(0)} MB, afterwards ${retained.toFixed(0)} MB, peak ${peak.toFixed(0)} MB ${goal(`under ${LIMIT_MB}`, peak < LIMIT_MB)}; check: ${check?.state}, ${check?.title}`,
  )
}

const Reply = z.object({ id: z.int().optional(), result: z.unknown().optional() })
const HeapUsage = z.object({
  usedSize: z.number(),
  embedderHeapUsedSize: z.number().default(0),
  backingStorageSize: z.number().default(0),
})

/** @returns A function that reads the memory that the Worker's isolate uses, with garbage that is not yet collected. */
async function inspectHeap(port: number, cleanup: AsyncDisposableStack): Promise<() => Promise<number>> {
  const socket = new WebSocket(`ws://127.0.0.1:${port}/main`)
  await once(socket, 'open')
  cleanup.defer(() => socket.close())
  let pending = Promise.withResolvers<unknown>()
  socket.addEventListener('message', ({ data }) => {
    const { id, result } = Reply.parse(JSON.parse(String(data)))
    if (id !== undefined) pending.resolve(result)
  })
  socket.addEventListener('error', () => pending.reject(new Error("the connection to workerd's inspector failed")))
  return async () => {
    pending = Promise.withResolvers()
    socket.send(JSON.stringify({ id: 1, method: 'Runtime.getHeapUsage' }))
    const { usedSize, embedderHeapUsedSize, backingStorageSize } = HeapUsage.parse(await pending.promise)
    return (usedSize + embedderHeapUsedSize + backingStorageSize) / 1e6
  }
}
