import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { ARTIFACT_CACHE } from './artifact-cache.ts'
import { finishRun, planRun } from './run-files.ts'
import {
  formatCounts,
  formatResults,
  interruptedRun,
  pendingFiles,
  readRuns,
  type Run,
  saveRun,
  totalOf,
} from './run-record.ts'

const RECORDS = join(ARTIFACT_CACHE, 'runs')
/** Creating and changing a cluster, rollouts, and a restore. They need only the default artifacts, and Gitea. */
const CORE = ['cluster', 'maintenance', 'rollouts'].map((name) => `test/real/${name}.test.ts`)
const USAGE = `npm run test:real -- [--core] [--all] [FILE…] [VITEST OPTION…]
npm run test:real -- --continue | --record

  --core       Run the core set: ${CORE.join(', ')}
  --all        Try every fault point instead of a sample
  --continue   Continue the interrupted run at the file where it stopped
  --record     Print the latest result of each file`

async function main(args: readonly string[]): Promise<number> {
  if (args.includes('--help') || args.includes('-h')) {
    console.log(USAGE)
    return 0
  }
  const alone = args.find((word) => word === '--continue' || word === '--record')
  if (alone !== undefined && args.length > 1) throw new Error(`${alone} takes no other arguments.\n\n${USAGE}`)
  // A damaged record must stop a new run before it is saved, because it could replace the interrupted one.
  const runs = readRuns(RECORDS)
  if (alone === '--record') {
    printRecord(runs)
    return 0
  }
  const { id } = alone === '--continue' ? runToContinue(runs) : startRun(args)
  const run = await finishRun(RECORDS, id)
  const total = totalOf(run)
  console.log(`\n${formatResults([run])}\n${formatCounts(total)}`)
  const countsFile = process.env['CI_COUNTS']
  if (countsFile !== undefined) appendFileSync(countsFile, `${total.passed} ${total.failed} ${total.skipped}\n`)
  return total.failed === 0 ? 0 : 1
}

function startRun(args: readonly string[]): Run {
  const forVitest = args.filter((word) => word !== '--all' && word !== '--core')
  const run = planRun(
    args.includes('--core') ? [...CORE, ...forVitest] : forVitest,
    args.includes('--all') ? { ...process.env, SLIPWAY_SWEEP: 'all' } : process.env,
  )
  saveRun(RECORDS, run)
  return run
}

function runToContinue(runs: readonly Run[]): Run {
  const run = interruptedRun(runs)
  if (run === undefined) throw new Error(`${RECORDS} holds no interrupted run. Start a new one, or see --record.`)
  console.log(`The run ${run.id} has ${pendingFiles(run).length} of ${run.files.length} files left.`)
  return run
}

function printRecord(runs: readonly Run[]): void {
  console.log(formatResults(runs) || `No result is recorded in ${RECORDS}.`)
  const run = interruptedRun(runs)
  if (run === undefined) return
  const pending = pendingFiles(run)
  console.log(
    `\nThe run ${run.id} has ${pending.length} of ${run.files.length} files left, starting with ${pending[0]}.`,
  )
  console.log('If it was interrupted, continue it with `.ci/run real --continue`.')
}

try {
  process.exitCode = await main(process.argv.slice(2))
} catch (error) {
  console.error(error instanceof Error ? error.message : error)
  process.exitCode = 2
}
