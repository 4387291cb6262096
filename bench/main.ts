import { parseArgs } from 'node:util'
import { goal, percentile } from './measure.ts'
import { measurePlan } from './plan.ts'
import { FILES, findSops, GOAL_RATIO, measureSecrets } from './secrets.ts'

/** Goal for the app's CPU time from webhook to comment: 95th percentile, ten nodes. */
const GOAL_MS = 150
const SIZES = [10, 100, 1_000] as const

/** Each name is a flag. Without one, all benchmarks run. The simulators and the app are loaded only when needed. */
const BENCHMARKS = {
  parsing: async () => (await import('./parse.ts')).benchParsing(),
  startup: async () => (await import('./startup.ts')).benchStartup(),
  secrets: benchSecrets,
  planning: benchPlanning,
  comment: benchComment,
  review: async () => (await import('./review.ts')).benchReview(),
  idle: async () => (await import('./idle.ts')).benchIdle(),
  poll: async () => (await import('./poll.ts')).benchPoll(),
  events: async () => (await import('./events.ts')).benchEvents(),
  rollouts: async () => (await import('./rollouts.ts')).benchRollouts(),
  previews: async () => (await import('./previews.ts')).benchPreviews(),
  diff: async () => (await import('./diff.ts')).benchDiff(),
  move: async () => (await import('./move.ts')).benchMove(),
  worker: async () => (await import('./worker-memory.ts')).benchWorkerMemory(),
  memory: async () => (await import('./memory.ts')).benchMemory(),
}

/** What `--app` selects. */
const APP_BENCHMARKS = new Set(['comment', 'review', 'idle', 'poll', 'events', 'worker', 'memory'])

const flags = [...Object.keys(BENCHMARKS), 'app', 'requests']
const { values } = parseArgs({ options: Object.fromEntries(flags.map((name) => [name, { type: 'boolean' as const }])) })

const all = Object.entries(BENCHMARKS)
const selected = all.filter(([name]) => values[name] || (values['app'] && APP_BENCHMARKS.has(name)))
for (const [, run] of selected.length > 0 ? selected : all) await run()

function benchPlanning(): void {
  console.log('spec text → plan, bundle and comment')
  const sizes = SIZES.map(measurePlan)
  for (const { nodes, steps, medianMs } of sizes) {
    const ratio = medianMs / (sizes[0]?.medianMs ?? Number.NaN)
    console.log(
      `  ${`${nodes}`.padStart(5)} nodes: ${medianMs.toFixed(1)} ms, ${steps} steps, ${ratio.toFixed(1)} × 10 nodes`,
    )
  }
}

async function benchComment(): Promise<void> {
  const { FORGES, startForge } = await import('./app-on-forge.ts')
  const { INITIAL_FILES, measureWebhook, REQUEST_BUDGET } = await import('./webhook.ts')
  console.log('webhook → comment, check and bundle commit, 10 nodes')
  for (const forge of FORGES) {
    await using cleanup = new AsyncDisposableStack()
    const sim = await startForge(forge, INITIAL_FILES, cleanup)
    const { computeMs, wallMs, reads, writes, requests } = await measureWebhook(sim, { warmUp: 8, rounds: 30 })
    const p95 = percentile(computeMs, 0.95)
    console.log(
      `  ${forge}: CPU time p50 ${percentile(computeMs, 0.5).toFixed(0)} ms, p95 ${p95.toFixed(0)} ms ${goal(`at most ${GOAL_MS}`, p95 <= GOAL_MS)}; wall time p95 ${percentile(wallMs, 0.95).toFixed(0)} ms`,
    )
    const budget = REQUEST_BUDGET[forge]
    console.log(`    ${reads} reads (budget ${budget.reads}), ${writes} writes (budget ${budget.writes})`)
    if (values['requests']) for (const [name, count] of requests) console.log(`      ${count} × ${name}`)
    if (reads > budget.reads || writes > budget.writes) {
      console.log(
        `    ✖ more requests than the budget in bench/webhook.ts allows; \`npm run bench -- --comment --requests\` lists them`,
      )
      process.exitCode = 1
    }
  }
}

/** Compares one call on many files with one `sops` process per file. */
async function benchSecrets(): Promise<void> {
  console.log(`decrypt ${FILES} files: one slipway call against ${FILES} sops processes`)
  const sops = findSops()
  if (sops === undefined) return console.log('  skipped: sops is not on the PATH')
  const rounds = await measureSecrets(sops)
  const median = (of: (round: (typeof rounds)[number]) => number): number => percentile(rounds.map(of), 0.5)
  for (const [label, field] of [
    ['wall time', 'wallMs'],
    ['CPU time', 'cpuMs'],
  ] as const) {
    // The ratio is taken per round, because the machine's speed may change between rounds.
    const ratio = median((round) => round.sops[field] / round.slipway[field])
    const [ours, theirs] = [median((round) => round.slipway[field]), median((round) => round.sops[field])]
    const verdict = field === 'wallMs' ? ` ${goal(`at least ${GOAL_RATIO}`, ratio >= GOAL_RATIO)}` : ''
    console.log(
      `  ${label}: slipway ${ours.toFixed(0)} ms, sops ${theirs.toFixed(0)} ms, ${ratio.toFixed(1)} × as fast${verdict}`,
    )
  }
}
