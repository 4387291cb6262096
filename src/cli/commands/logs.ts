import { existsSync } from 'node:fs'
import {
  eventLine,
  fileKeystore,
  storedRunIds,
  type JournalEntry,
  journalOf,
  type Keystore,
  readRun,
} from '../../../runner/index.ts'
import { formatLog, formatSecond } from '../../core/base/instant.ts'
import { Problem } from '../../core/base/problem.ts'
import { visible } from '../../core/report/escape.ts'
import { ADMIN_API_OPTIONS, type AdminOptions, adminUrl, callAdmin } from '../session/admin.ts'
import { withUpSettings } from '../session/up-settings.ts'
import { findConfigRoot } from '../workspace/clusters.ts'
import type { Call } from '../call.ts'
import type { CommandSpec } from '../command.ts'
import { requireRunnerConfig } from '../workspace/runner-file.ts'
import { table } from '../output/table.ts'

interface LogsOptions extends AdminOptions {
  readonly list?: boolean
}

/** The journal can hold hundreds of runs. */
const LISTED_RUNS = 50

export const logs: CommandSpec<LogsOptions> = {
  arguments: '[job]',
  argumentText: 'Run id (default: the latest run on this machine; required for a log from the app)',
  options: [
    ['--list', 'List the stored runs'],
    ['--database <file>', "Read the log from the app's database, on the app's host"],
    ...ADMIN_API_OPTIONS,
  ],
  details:
    'The latest 50 runs of `slipway apply` are stored with all their events. For a job from the app, the runner stores only its journal of steps and times; the app stores the full log. Under `slipway up`, that log is shown.',
  output:
    '{ runs: { job: string, cluster?: string, startedAt?: string, steps?: number }[] } with `--list`; else { job: string, events?: RunEvent[], journal?: JournalEntry[], log?: string }',
  exits: { 0: 'success', 1: 'the run was not found' },
  async run(call) {
    const { options, args, globals, terminal } = call
    const remote = options.list !== true && adminUrl(options, terminal) !== undefined
    if (options.database !== undefined || remote) return fromApp(call)
    const root = await findConfigRoot(globals, terminal)
    const keys = fileKeystore((await requireRunnerConfig(root, globals, terminal)).state)
    return options.list === true ? list(keys, call) : show(keys, args[0] ?? (await runsOf(keys))[0]?.job, call)
  },
}

/** A run on this machine. Jobs from the app appear only in the journal, which does not name the cluster. */
interface Run {
  readonly job: string
  readonly cluster?: string
  readonly startedAt: string
  readonly steps: number
  readonly ended: string
}

/** The newest runs, newest first. */
async function runsOf(keys: Keystore): Promise<readonly Run[]> {
  const stored = storedRunIds(keys)
    .flatMap((job) => readRun(keys, job) ?? [])
    .map(({ job, cluster, startedAt, steps, events }): Run => {
      const last = events.at(-1)
      return { job, cluster, startedAt, steps, ended: last?.kind === 'finished' ? last.outcome : 'unfinished' }
    })
  const journal = Map.groupBy(await journalEntries(keys), ({ job }) => job)
  for (const { job } of stored) journal.delete(job)
  const others = [...journal].map(([job, entries]): Run => {
    const steps = new Set(entries.map(({ step }) => step)).size
    return { job, startedAt: entries[0]?.at ?? '', steps, ended: 'see journal' }
  })
  return [...stored, ...others].sort((a, b) => (a.startedAt < b.startedAt ? 1 : -1)).slice(0, LISTED_RUNS)
}

async function list(keys: Keystore, { print, json }: Call<LogsOptions>): Promise<number> {
  const runs = await runsOf(keys)
  if (runs.length === 0) print('No runs on this machine yet.\n')
  else
    print(
      table([
        ['run', 'cluster', 'steps', 'result'],
        ...runs.map(({ job, cluster = '', steps, ended }) => [
          job,
          cluster,
          String(steps),
          ended === 'stopped' ? 'failed' : ended,
        ]),
      ]),
    )
  json({ runs: runs.map(({ job, cluster, startedAt, steps }) => ({ job, cluster, startedAt, steps })) })
  return 0
}

async function show(keys: Keystore, job: string | undefined, call: Call<LogsOptions>): Promise<number> {
  const { print, json } = call
  const run = job === undefined ? undefined : readRun(keys, job)
  if (run !== undefined) {
    print(`${run.job}: ${run.steps} steps on ${run.cluster}, plan ${run.plan.slice(0, 8)}\n`)
    for (const event of run.events) {
      const line = eventLine(event)
      if (line !== undefined) print(`${formatSecond(event.at)} ${visible(line)}\n`)
    }
    json({ job: run.job, events: run.events })
    return 0
  }
  const up = await withUpSettings(call)
  if (job !== undefined && up !== call) return fromApp({ ...up, args: [job] })
  const journal = job === undefined ? [] : await journalEntries(keys, job)
  if (job === undefined || journal.length === 0) throw runNotFound(job)
  for (const { at, step, kind } of journal) print(`${formatSecond(at)} ${visible(step)}: ${KINDS[kind]}\n`)
  json({ job, journal })
  return 0
}

const KINDS = { intent: 'starting', done: 'done', failed: 'failed' } as const

async function journalEntries(keys: Keystore, job?: string): Promise<readonly JournalEntry[]> {
  if (!existsSync(keys.path('journal.jsonl'))) return []
  return journalOf(keys).entries(job)
}

async function fromApp({ options, terminal, args, print, json }: Call<LogsOptions>): Promise<number> {
  const [job] = args
  if (job === undefined)
    throw new Problem({
      code: 'cli.argument',
      what: 'a run id is required for a log from the app',
      remedy:
        "Take it from the URL of the run's log, or list the latest runs with slipway status and the same options.",
      retry: 'never',
    })
  const { log } = await callAdmin({ options, terminal }, 'read-log', { job })
  if (log === null) throw runNotFound(job)
  print(visible(formatLog(log)))
  json({ job, log })
  return 0
}

function runNotFound(job: string | undefined): Problem {
  return new Problem({
    code: 'cli.no-run',
    what: job === undefined ? 'no runs found' : `run "${job}" not found`,
    remedy:
      "List runs with slipway logs --list, or read the app's log with --admin-url or --database. For a node's log, run slipway ssh MACHINE -- sudo journalctl -e.",
    retry: 'never',
  })
}
