import { engineProblem } from '../engine-problem.ts'
import { estimateRemaining, formatEstimate } from '../planner/estimate.ts'
import type { Facts, Instant } from '../model/facts.ts'
import type { Job, Progress } from '../model/job.ts'
import type { StepDurations } from '../planner/step-durations.ts'
import type { ProblemFields } from '../model/problem.ts'
import type { PlannedStep, StepId } from '../model/step.ts'
import { type QueuedChange, queuedSection } from './queued.ts'
import { certificateExpiry } from './certificates.ts'
import { inlineCode, plainText } from './escape.ts'
import { fit, folded } from './fit.ts'
import { type KeyRow, keyTable } from './key-table.ts'
import { age } from './plan.ts'
import { count } from './plan-summary.ts'
import { problemLocation } from './problem.ts'
import type { PullRequestPrefix } from './pull-request-prefix.ts'
import { formatTime, offlineSince } from './offline-runner.ts'
import { stepLabels } from './step-labels.ts'

/** One cluster's run as its comment shows it. */
export interface ClusterRunReport {
  readonly cluster: string
  readonly job: Job
  /** Steps of the plan, when it is still kept: for the time left and what is behind a failure. */
  readonly steps?: readonly Omit<PlannedStep, 'step'>[]
  /** What such steps took here before, as the plan comment counted them. */
  readonly pace?: StepDurations
  /** What a runner saw at the end. */
  readonly facts?: Facts
  /** When any runner of the repository was last heard of; absent when none is enrolled or none has called yet. */
  readonly runnerSeen?: Instant
  /** Runners that may take this job. */
  readonly runners: number
  /** One explanation for each of those runners whose planner version is not the app's. */
  readonly plannerMismatches?: readonly string[]
  /** The runner that holds it was revoked and can never go on. */
  readonly holderRevoked?: boolean
  /** Page with the kept output; https. */
  readonly logUrl?: string
}

/** It tells how things were then, and stands below sections that tell how they are. */
export interface CommandReply {
  /** Markdown of ours. */
  readonly text: string
  readonly at: Instant
  /** Login of who gave the command. */
  readonly to: string
}

export interface RunReport {
  readonly runs: readonly ClusterRunReport[]
  /** Clusters that the pull changes and that have no run for it yet. */
  readonly behind?: readonly QueuedChange[]
  /** Replacements of keys that the pull is about, Markdown of ours. */
  readonly rotations?: readonly string[]
  /** Keys of the clusters that it is about. */
  readonly keys?: readonly KeyRow[]
  /** What was said to the last command. */
  readonly answer?: CommandReply
  readonly mark: PullRequestPrefix
  /** Milliseconds since the epoch. */
  readonly now: number
  /** Longest text that the forge takes, in characters. */
  readonly limit: number
}

/** A runner polls every few seconds; after this it is named as the reason why nothing moves. */
const RUNNER_GONE_MS = 60_000
/** Machines and things shown with what they have behind them, the newest last. */
const RECENT = 6

/** The run comment, edited in place: where each cluster's run stands, and what to do next when it does not move. */
export function reportRun(report: RunReport): string {
  const text = (full: boolean) => () =>
    [
      ...report.runs.map((run) => section(run, report.now, full)),
      ...(report.behind ?? []).map((behind) => queuedSection(behind, report.mark, report.now)),
      ...(report.rotations ?? []),
      ...(report.answer === undefined ? [] : [answered(report.answer, report.now)]),
      ...(full && report.keys !== undefined && report.keys.length > 0 ? [keyTable(report.keys)] : []),
    ]
      .join('\n\n---\n\n')
      .concat('\n')
  return fit([text(true), text(false)], report.limit)
}

function answered({ text, at, to }: CommandReply, now: number): string {
  return `To ${inlineCode(to)} at ${formatTime(at, now)}:\n\n${text}`
}

/** `running, 9 of 23 steps, about 8 minutes left`: the state of a run in one line. */
function runTitle(
  run: Pick<ClusterRunReport, 'job' | 'steps' | 'pace' | 'runnerSeen' | 'runners'>,
  now: number,
): string {
  const { job } = run
  switch (job.state) {
    case 'waiting':
      return 'waiting'
    case 'queued':
      return `queued${silence(run, now)}`
    case 'running':
      if (offlineSince(job, now) !== undefined) return `running, but ${noWord(job, now)}`
      // What it has to do is not known before it says so.
      if (job.progress.total === 0) return job.cancelAsked ? 'stopping' : 'running'
      return job.cancelAsked
        ? `stopping, ${done(job.progress)}`
        : `running, ${done(job.progress)}${timeLeft(run, job.progress)}`
    case 'stopped':
      return `stopped after ${done(job.progress)}`
    case 'succeeded':
      return `done, ${count(job.progress.total, 'step')}${tookAll(job.progress)}`
    case 'cancelled':
      return `cancelled after ${done(job.progress)}`
    case 'superseded':
      return 'replaced by a newer plan'
    default:
      return job satisfies never
  }
}

function section(run: ClusterRunReport, now: number, full: boolean): string {
  const { cluster, job } = run
  const parts = [`### ${inlineCode(cluster)}: ${runTitle(run, now)}`]
  switch (job.state) {
    case 'waiting':
      parts.push(sentence(job.why), next(job.why, 'Comment `/slipway apply` to run it as it is now.'))
      break
    case 'queued':
      parts.push(queuedText(run, now))
      break
    case 'running':
      if (offlineSince(job, now) !== undefined) {
        parts.push(...silent(run, job), everything(job.progress, full))
        break
      }
      parts.push(progressLines(job.progress, now), everything(job.progress, full))
      if (job.progress.lastSeq === 0) parts.push('The runner has taken it and is working out the plan for itself.')
      break
    case 'stopped':
      parts.push(...stopped(run, job.problem, job.progress), everything(job.progress, full))
      break
    case 'succeeded':
      parts.push(
        [...result(run), ...job.notes.map((note) => `- ${plainText(note)}`)].join('\n'),
        everything(job.progress, full),
      )
      break
    case 'cancelled':
      parts.push(
        `${plainText(job.by)} asked for it. What was done stands.`,
        '**Next:** comment `/slipway apply` to go on from there.',
        everything(job.progress, full),
      )
      break
    case 'superseded':
      parts.push('The newer plan covers what this one had left.')
      break
    default:
      job satisfies never
  }
  parts.push(footer(run))
  return parts.filter((part) => part !== '').join('\n\n')
}

function queuedText(run: ClusterRunReport, now: number): string {
  if (run.runners === 0)
    return 'No runner is enrolled for this repository.\n\n**Next:** `slipway token create`, then `slipway runner enroll` on a machine in that network.'
  const { plannerMismatches = [] } = run
  if (plannerMismatches.length > 0) {
    const others =
      plannerMismatches.length < run.runners
        ? 'Another runner can take the job.'
        : 'The job starts by itself afterwards.'
    return [...plannerMismatches.map((text) => plainText(text)), others].join(' ')
  }
  return silence(run, now) === ''
    ? 'The next free runner takes it.'
    : '**Next:** start the runner (`slipway runner start`); it takes the job by itself.'
}

/** A runner names its steps itself: what is not of a known kind is foreign text. */
function words(step: StepId): ReturnType<typeof stepLabels> {
  const { target, doing, done: word } = stepLabels(step)
  return { target, doing: plainText(doing), done: plainText(word) }
}

type Running = Extract<Job, { state: 'running' }>

function noWord(job: Running, now: number): string {
  return `no word from runner ${inlineCode(job.runner)} since ${formatTime(offlineSince(job, now) ?? job.leaseUntil, now)}`
}

/** A run whose runner died: where it stands, and each of the ways out of it. Says no ages, which would never stop. */
function silent({ runners, holderRevoked = false }: ClusterRunReport, job: Running): readonly string[] {
  const { progress } = job
  const begun = progress.running.map(({ step }) => `${inlineCode(words(step).target)} ${words(step).doing}`)
  const others = runners - (holderRevoked ? 0 : 1)
  const again = `start runner ${inlineCode(job.runner)} again (\`slipway runner start\`); it goes on by itself.`
  const theOthers =
    others === 1 ? 'the other runner of this repository' : `one of the ${others} other runners of this repository`
  const takesOver = 'takes the run over by itself with its next call'
  const ways = holderRevoked
    ? others > 0
      ? `that runner was revoked; ${theOthers} ${takesOver}, once it is running.`
      : `that runner was revoked; enrol another one (\`slipway token create\`, \`slipway runner enroll\`), which ${takesOver}.`
    : others > 0
      ? `${again} Or ${theOthers} ${takesOver}.`
      : `${again} No other runner is enrolled that could take it over.`
  return [
    `${done(progress)} are done${begun.length === 0 ? '' : `; it had begun: ${begun.join(', ')}`}. What was begun is looked at before anything goes on.`,
    `**Next:** ${ways} \`/slipway cancel\` gives the run up; what was done stands.`,
  ]
}

function silence({ runners, runnerSeen }: Pick<ClusterRunReport, 'runners' | 'runnerSeen'>, now: number): string {
  if (runners === 0) return ': no runner is enrolled'
  if (runnerSeen === undefined) return ': no runner has been seen yet'
  return now - Date.parse(runnerSeen) > RUNNER_GONE_MS ? `: no runner seen since ${formatTime(runnerSeen, now)}` : ''
}

function progressLines(progress: Progress, now: number): string {
  return [
    ...doneByTarget(progress).slice(-RECENT),
    ...progress.running.map(({ step, since, text }) => {
      const { target, doing } = words(step)
      const said = text === undefined ? '' : `: ${plainText(text)}`
      return `◐ ${inlineCode(target)} ${doing}${said} (${age(now - Date.parse(since))})`
    }),
  ].join('<br>\n')
}

/** `✔ w-2 created, switched on, booted in 41 s`: one line per machine or thing, the one that moved last at the end. */
function doneByTarget({ done: finished }: Progress): readonly string[] {
  const targets = new Map<string, { readonly words: string[]; tookMs: number }>()
  for (const { step, outcome, tookMs } of finished) {
    const { target, done: word } = words(step)
    const line = targets.get(target) ?? { words: [], tookMs: 0 }
    targets.delete(target)
    const said = outcome === 'away' ? LEFT : word
    if (!line.words.includes(said)) line.words.push(said)
    if (outcome === 'applied') line.tookMs += tookMs
    targets.set(target, line)
  }
  return [...targets].map(([target, { words, tookMs }]) => {
    const left = words.at(-1) === LEFT
    const how = tookMs > 0 ? took(tookMs) : left ? '' : ', was so already'
    return `${left ? '○' : '✔'} ${inlineCode(target)} ${words.join(', ')}${how}`
  })
}

/** Of an optional machine that does not answer. */
const LEFT = 'is away and left for another time'

function doneLine({ step, outcome, tookMs }: Progress['done'][number]): string {
  const { target, done: word } = words(step)
  if (outcome === 'away') return `○ ${inlineCode(target)} ${LEFT}: not ${word}`
  const how = outcome === 'already' ? ', was so already' : took(tookMs)
  return `✔ ${inlineCode(target)} ${word}${how}`
}

/** All steps so far, folded; without them when the comment would grow too long. */
function everything({ done: finished, failed }: Progress, full: boolean): string {
  if (!full || finished.length === 0) return ''
  const lines = [
    ...finished.map(doneLine),
    ...failed.map(({ step, problem }) => `✖ ${inlineCode(step)}: ${plainText(problem.what)}`),
  ]
  return folded('everything so far', lines.map((line) => `- ${line}`).join('\n'))
}

function stopped({ steps }: ClusterRunReport, problem: ProblemFields, progress: Progress): readonly string[] {
  const failures = progress.failed.length === 0 ? [{ step: undefined, problem }] : progress.failed
  const lines = failures.map(({ step, problem: failure }) => {
    const { target, doing } = step === undefined ? { target: '', doing: '' } : words(step)
    const subject = step === undefined ? '' : `✖ **${inlineCode(target)} (${doing}):** `
    const place = problemLocation(failure)
    return `${subject}${sentence(failure)}${place === undefined || place === target ? '' : ` At ${inlineCode(place)}.`}`
  })
  const standing = progress.done.length
  const remaining = behind(steps, progress)
  const first = failures.find(({ problem: { remedy } }) => remedy !== undefined)?.problem.remedy
  return [
    ...lines,
    `${standing === 0 ? 'Nothing was done before it' : `The other ${count(standing, 'step')} ${standing === 1 ? 'stands' : 'stand'}`}.${remaining}`,
    `**Next:** ${first === undefined ? '' : `${plainText(first)} Then comment `}${first === undefined ? 'comment ' : ''}\`/slipway apply\` to go on where it stopped, or merge a pull that takes the change back.`,
  ]
}

function behind(steps: ClusterRunReport['steps'], progress: Progress): string {
  if (steps === undefined) return ''
  const over = new Set([...progress.done, ...progress.failed].map(({ step }) => step))
  const left = steps.filter(({ id }) => !over.has(id)).length
  return left === 0 ? '' : ` ${count(left, 'step')} did not start.`
}

/** How far back a loss would go, and how long certificates last. */
function recoveryRows(facts: Facts): readonly string[] {
  const newest = facts.backup?.newest?.takenAt
  const certificates = certificateExpiry(facts)
  return [
    ...(newest === undefined
      ? []
      : [`- newest backup: ${newest.slice(0, 10)} ${newest.slice(11, 16)} UTC, sealed, on the runner`]),
    ...(certificates === undefined ? [] : [`- ${certificates.what} until ${certificates.until}`]),
  ]
}

/** What exists now: what a person would look up first. */
function result({ cluster, facts }: ClusterRunReport): readonly string[] {
  if (facts === undefined) return []
  const nodes = Object.entries(facts.kubernetes?.nodes ?? {}).sort(([a], [b]) => (a < b ? -1 : 1))
  return [
    ...(nodes.length === 0
      ? []
      : [
          `- ${count(nodes.length, 'node')} on Kubernetes ${plainText(facts.kubernetes?.version ?? '')}: ${nodes
            .slice(0, MAX_NODES)
            .map(([name, { ready }]) => `${inlineCode(name)}${ready ? '' : ' (not ready)'}`)
            .join(' ')}${nodes.length > MAX_NODES ? ' …' : ''}`,
        ]),
    ...recoveryRows(facts),
    ...gitopsRows(facts.gitops, cluster),
  ]
}

/** Node names in the result; a cluster with more is looked at elsewhere. */
const MAX_NODES = 30

function gitopsRows(gitops: Facts['gitops'], cluster: string): readonly string[] {
  if (gitops === undefined) return []
  const name = { flux: 'Flux', argocd: 'Argo CD', fleet: 'Fleet' }[gitops.engine]
  const { status, deployKey, recipient, version } = gitops
  const at = status?.commit === undefined ? '' : ` at commit ${inlineCode(status.commit.slice(0, 7))}`
  const said =
    status === undefined || status.state === 'ready'
      ? ''
      : `, ${status.state}${status.message === undefined ? '' : `: ${plainText(status.message)}`}`
  const remedy = engineProblem(gitops.engine, status, cluster)?.remedy
  return [
    `- ${name}${version === undefined ? '' : ` ${plainText(version)}`} follows the repository${at}${said}${remedy === undefined ? '' : ` **Next:** ${remedy}`}`,
    ...(deployKey === undefined || deployKey.fingerprint === ''
      ? []
      : [
          `- deploy key ${inlineCode(deployKey.fingerprint)}, ${deployKey.registered ? 'registered read-only' : 'not registered'}`,
        ]),
    ...(recipient === undefined ? [] : [`- secrets are sealed to ${inlineCode(recipient)}`]),
  ]
}

function footer({ job, logUrl }: ClusterRunReport): string {
  const parts = [
    `plan \`${job.order.planDigest.slice(0, 8)}\``,
    `commit ${inlineCode(job.order.commit.slice(0, 7))}`,
    ...(job.state === 'running' ? [`runner ${inlineCode(job.runner)}`] : []),
    ...(logUrl === undefined ? [] : [`[output](${encodeURI(logUrl)})`]),
  ]
  return `<sub>${parts.join(' · ')}</sub>`
}

function sentence({ what }: ProblemFields): string {
  const text = plainText(what, MAX_WHAT)
  return /[.!?…]$/.test(text) ? text : `${text}.`
}

/** A failure may quote what a host said; in characters. */
const MAX_WHAT = 1500

function next({ remedy }: ProblemFields, otherwise: string): string {
  return `**Next:** ${remedy === undefined ? otherwise : plainText(remedy)}`
}

function done({ done: finished, total }: Progress): string {
  return `${finished.length} of ${count(Math.max(total, finished.length), 'step')}`
}

function timeLeft({ steps, pace }: Pick<ClusterRunReport, 'steps' | 'pace'>, progress: Progress): string {
  if (steps === undefined || progress.total === 0) return ''
  const finished = new Set<StepId>(progress.done.map(({ step }) => step))
  return `, ${formatEstimate(estimateRemaining(steps, finished, pace))} left`
}

function tookAll({ startedAt, endedAt }: Progress): string {
  return startedAt === undefined || endedAt === undefined ? '' : took(Date.parse(endedAt) - Date.parse(startedAt))
}

/** Nothing where it would read `in 0 s`. */
function took(ms: number): string {
  return ms < 500 ? '' : ` in ${age(ms)}`
}
