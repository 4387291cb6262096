import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as z from 'zod'

export interface Counts {
  readonly passed: number
  readonly failed: number
  readonly skipped: number
}

const FileResultJson = z.object({
  passed: z.number(),
  failed: z.number(),
  skipped: z.number(),
  /** The prerequisites for which tests were skipped, or an empty string. */
  missing: z.string(),
  commit: z.string(),
  /** True if the working tree differed from the commit. */
  modified: z.boolean(),
  seconds: z.number(),
  endedAt: z.string(),
})
export type FileResult = Readonly<z.infer<typeof FileResultJson>>

const Strings = z.array(z.string()).readonly()
const RunJson = z.object({
  /** The name of its record. Names sort by the time of the start. */
  id: z.string(),
  /** Paths in the checkout, in the order in which they run. */
  files: Strings,
  /** Arguments for Vitest, apart from the file. */
  options: Strings,
  /** Filters of the form `FILE:LINE`. */
  lines: Strings,
  variables: z.record(z.string(), z.string()),
  results: z.record(z.string(), FileResultJson),
})
/** One run of lab files, with all that is needed to continue it. */
export type Run = Readonly<z.infer<typeof RunJson>>

/** All recorded runs, the oldest first. */
export function readRuns(directory: string): readonly Run[] {
  const names = existsSync(directory) ? readdirSync(directory).filter((name) => name.endsWith('.json')) : []
  return names.toSorted().map((name) => {
    const path = join(directory, name)
    try {
      return RunJson.parse(JSON.parse(readFileSync(path, 'utf8')))
    } catch (cause) {
      throw new Error(`Cannot read the record ${path}. Delete it.`, { cause })
    }
  })
}

/** Replaces the run's record atomically, so that a kill or a power cut leaves the previous one. */
export function saveRun(directory: string, run: Run): void {
  const path = join(directory, `${run.id}.json`)
  mkdirSync(directory, { recursive: true })
  writeFileSync(`${path}.tmp`, `${JSON.stringify(run, undefined, 2)}\n`, { flush: true })
  renameSync(`${path}.tmp`, path)
}

export function pendingFiles({ files, results }: Run): readonly string[] {
  return files.filter((file) => results[file] === undefined)
}

/** The newest unfinished run. A later run replaces it only if it selects all of its files, so a single file can be retried in between. */
export function interruptedRun(runs: readonly Run[]): Run | undefined {
  const isReplaced = (run: Run, index: number): boolean =>
    runs.slice(index + 1).some((later) => run.files.every((file) => later.files.includes(file)))
  return runs.findLast((run, index) => pendingFiles(run).length > 0 && !isReplaced(run, index))
}

export function totalOf({ results }: Run): Counts {
  const sum = (key: keyof Counts): number => Object.values(results).reduce((total, result) => total + result[key], 0)
  return { passed: sum('passed'), failed: sum('failed'), skipped: sum('skipped') }
}

export function formatCounts({ passed, failed, skipped }: Counts): string {
  return `${passed} passed, ${failed} failed, ${skipped} skipped`
}

/** A table with the latest result of each file in these runs. */
export function formatResults(runs: readonly Run[]): string {
  const latest = new Map(
    runs
      .flatMap((run) => Object.entries(run.results).map(([file, result]) => ({ file, result, run })))
      .toSorted((a, b) => a.result.endedAt.localeCompare(b.result.endedAt))
      .map(({ file, result, run }) => [file, rowOf(file, result, run)]),
  )
  const rows = [...latest.keys()].toSorted().map((file) => latest.get(file)!)
  const width = (column: number): number => Math.max(...rows.map((row) => row[column]!.length))
  return rows
    .map((row) =>
      row
        .map((cell, column) => cell.padEnd(width(column)))
        .join('  ')
        .trimEnd(),
    )
    .join('\n')
}

function rowOf(file: string, result: FileResult, run: Run): readonly string[] {
  // Reporters do not change what a result means, but an option such as `-t` does.
  const options = [...run.options, ...run.lines].filter((option) => !option.startsWith('--reporter='))
  return [
    file,
    verdictOf(result),
    formatCounts(result),
    `${result.seconds} s`,
    `${result.commit.slice(0, 8)}${result.modified ? ' (modified)' : ''}`,
    result.endedAt.replace(/:[\d.]+Z$/, 'Z'),
    [options.join(' '), result.missing].filter(Boolean).join('; '),
  ]
}

function verdictOf({ passed, failed }: Counts): string {
  if (failed > 0) return 'FAILED'
  return passed > 0 ? 'ok' : 'skipped'
}
