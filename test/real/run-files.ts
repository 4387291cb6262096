import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { parseCLI } from 'vitest/node'
import { lockIfFree } from '../../lab/lock.ts'
import { type FileResult, pendingFiles, readRuns, type Run, saveRun } from './run-record.ts'

const VITEST = join(import.meta.dirname, '../../node_modules/vitest/vitest.mjs')
const REPORTER = join(import.meta.dirname, '../support/ci-reporter.ts')
/** These decide what the stories do, so a continued run gets the values that it started with. */
const VARIABLES = ['SLIPWAY_SWEEP', 'SLIPWAY_SEED', 'SLIPWAY_CHARTS', 'SLIPWAY_SOFTWARE']
/**
 * Runs a command, and kills its process group once stdin closes, which happens however the parent ends. An app, runner
 * or Gitea that outlived its story would hold ports and locks that the next one needs.
 */
const SUPERVISE = 'exec 3<&0 </dev/null; { cat <&3; kill -KILL 0; } >/dev/null & exec "$@" 3<&-'

/** Plans a run of the files that Vitest selects for these arguments in the working directory. */
export function planRun(args: readonly string[], environment: NodeJS.ProcessEnv): Run {
  using scratch = mkdtempDisposableSync(join(tmpdir(), 'slipway-run-'))
  const list = join(scratch.path, 'files.json')
  const command = [VITEST, 'list', '--project=real', '--filesOnly', `--json=${list}`, ...args]
  spawnSync(process.execPath, command, { stdio: 'inherit' })
  if (!existsSync(list)) throw new Error(`Vitest failed with these arguments: ${args.join(' ')}. See --help.`)
  const found = JSON.parse(readFileSync(list, 'utf8')) as readonly { file: string }[]
  const files = found.map(({ file }) => relative('.', file)).toSorted()
  // Only Vitest knows which of its options take a value.
  const isFilter = (word: string, index: number): boolean =>
    !word.startsWith('-') && parseCLI(['vitest', 'run', ...args.with(index, '\0')]).filter.includes('\0')
  // Vitest ignores a misspelt name if another one matches, and the run would pass without that file.
  const unmatched =
    files.length === 0 ? args : args.filter((word, index) => isFilter(word, index) && !matchesAny(word, files))
  if (files.length === 0 || unmatched.length > 0)
    throw new Error(`These arguments select no file in test/real: ${unmatched.join(' ')}`)
  return {
    id: `${new Date().toISOString().replaceAll(':', '-')}-${process.pid}`,
    files,
    options: args.filter((word, index) => !isFilter(word, index)),
    lines: args.filter((word, index) => isFilter(word, index) && /:\d+$/.test(word)),
    variables: Object.fromEntries(VARIABLES.flatMap((name) => (environment[name] ? [[name, environment[name]]] : []))),
    results: {},
  }
}

/** As in Vitest, a filter is a path or any part of one, in any letter case, and may end in `:LINE`. */
function matchesAny(filter: string, files: readonly string[]): boolean {
  const name = filter.replace(/:\d+$/, '')
  const parts = [name, relative('.', name)].map((part) => part.toLowerCase())
  return files.some((file) => parts.some((part) => file.toLowerCase().includes(part)))
}

/** Runs the files of a recorded run that have no result yet, one at a time, and records each result. */
export async function finishRun(directory: string, id: string): Promise<Run> {
  await using held = await lockIfFree(join(directory, `${id}.lock`))
  if (held === undefined) throw new Error(`The run ${id} is still in progress. Wait for it, or stop it first.`)
  let run = readRuns(directory).find((one) => one.id === id)!
  for (const file of pendingFiles(run)) {
    console.log(`--- ${file} (${run.files.indexOf(file) + 1} of ${run.files.length})`)
    run = { ...run, results: { ...run.results, [file]: await runFile(run, file) } }
    saveRun(directory, run)
  }
  return run
}

async function runFile({ options, lines, variables }: Run, file: string): Promise<FileResult> {
  using scratch = mkdtempDisposableSync(join(tmpdir(), 'slipway-run-'))
  const countsFile = join(scratch.path, 'counts')
  const commit = git('rev-parse', 'HEAD') || 'unknown'
  const modified = git('status', '--porcelain') !== ''
  const atLines = lines.filter((line) => relative('.', line).startsWith(`${file}:`))
  const filters = atLines.length > 0 ? atLines : [file]
  const hasReporter = options.some((option) => option.startsWith('--reporter'))
  const reporters = [...(hasReporter ? [] : ['--reporter=default']), `--reporter=${REPORTER}`]
  const start = performance.now()
  const command = [process.execPath, VITEST, 'run', '--project=real', ...filters, ...reporters, ...options]
  const child = spawn('sh', ['-c', SUPERVISE, 'sh', ...command], {
    detached: true,
    stdio: ['pipe', 'inherit', 'inherit'],
    env: { ...process.env, ...variables, CI_COUNTS: countsFile },
  })
  const [status] = (await once(child, 'exit')) as [number | null]
  child.stdin.destroy()
  const line = existsSync(countsFile) ? readFileSync(countsFile, 'utf8').trim() : '0 1 0'
  const [passed, failed, skipped, ...missing] = line.split(' ')
  return {
    passed: Number(passed),
    failed: Math.max(Number(failed), status === 0 ? 0 : 1),
    skipped: Number(skipped),
    missing: missing.join(' '),
    commit,
    modified,
    seconds: Math.round((performance.now() - start) / 1_000),
    endedAt: new Date().toISOString(),
  }
}

function git(...args: readonly string[]): string {
  return spawnSync('git', args, { encoding: 'utf8' }).stdout.trim()
}
