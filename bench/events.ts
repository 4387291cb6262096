import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type JobDocument, keys } from '../src/app/state/documents.ts'
import type { RunEventBody } from '../src/core/model/run-event.ts'
import { sqliteStore } from '../src/store/sqlite.ts'
import { enrolled, numbered } from '../test/unit/app/fake-runner.ts'
import { harness } from '../test/unit/app/harness.ts'
import { jobOf, merged } from '../test/unit/app/scenario.ts'
import { clusterText } from './cluster-text.ts'
import { cpuMs, goal } from './measure.ts'

const NODES = [20, 200] as const

/** A runner reports every five seconds. At this rate a node takes about as long as that. */
const REPORT_MS = 5_000
const STEPS_PER_REPORT = 10

/** Ten times the size may cost this much and count as linear. The margin is for noise. */
const GOAL_RATIO = 12

/** Prints the CPU time of recording a whole run, for clusters that each have ten times the nodes of the last. */
export async function benchEvents(): Promise<void> {
  console.log("record a run's events and publish its progress")
  await measureRun(NODES[1])
  let previous: number | undefined
  for (const nodes of NODES) {
    const { steps, reports, ms } = await measureRun(nodes)
    const ratio = previous && ms / previous
    const growth = ratio ? `, ${ratio.toFixed(1)} × ${goal(`linear, at most ${GOAL_RATIO}`, ratio <= GOAL_RATIO)}` : ''
    console.log(`  ${steps} steps in ${reports} reports: ${ms.toFixed(0)} ms${growth}`)
    previous = ms
  }
}

async function measureRun(nodes: number) {
  using cleanup = new DisposableStack()
  const directory = mkdtempSync(join(tmpdir(), 'slipway-bench-'))
  cleanup.defer(() => rmSync(directory, { recursive: true, force: true }))
  const store = sqliteStore(join(directory, 'app.sqlite'))
  cleanup.defer(() => store.close())
  const h = await harness({ store: (now) => ({ ...store, now: async () => new Date(now()).toISOString() }) })
  // SQLite expires documents by the real clock, so the simulated one must not be behind it.
  h.advance(Date.now() - h.app.clock.now())
  const runner = await enrolled(h)
  await merged(h, { spec: clusterText(nodes) })
  const { order, fence } = await runner.take()
  const steps = (await h.app.store.get<JobDocument>(keys.job(order.id)))?.value.plan?.steps ?? []
  const events = numbered([
    { kind: 'started', runner: runner.name, steps: steps.length },
    ...steps.flatMap(({ id: step }): RunEventBody[] => [
      { kind: 'step-started', step },
      { kind: 'step-done', step, outcome: 'applied', tookMs: 1_000 },
    ]),
    { kind: 'finished', outcome: 'succeeded', notes: [] },
  ])

  const start = cpuMs()
  let reports = 0
  for (let from = 0; from < events.length; from += 2 * STEPS_PER_REPORT, reports += 1) {
    await runner.events(order.id, fence, events.slice(from, from + 2 * STEPS_PER_REPORT), 'a line of output\n')
    await h.wait(REPORT_MS)
  }
  const ms = cpuMs() - start
  const job = await jobOf(h)
  if (job?.state !== 'succeeded' || job.progress.done.length !== steps.length)
    throw new Error(`the run was not recorded completely: ${h.logged.join('\n')}`)
  return { steps: steps.length, reports, ms }
}
