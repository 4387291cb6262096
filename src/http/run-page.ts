import { html } from 'hono/html'
import type { App } from '../app/app.ts'
import { listAll } from '../app/state/update-document.ts'
import { type JobDocument, keys, type LogDocument } from '../app/state/documents.ts'
import type { Job, Progress } from '../core/model/job.ts'
import type { ProblemFields } from '../core/model/problem.ts'
import { age } from '../core/report/plan.ts'
import { pullRequestPrefix } from '../core/report/pull-request-prefix.ts'
import { formatTime, offlineSince } from '../core/report/offline-runner.ts'
import { stepLabels } from '../core/report/step-labels.ts'
import { type Markup, page } from './page.ts'

/** Ids of jobs are 120 random bits or more: who has the link was shown it on the pull. */
const ID = /^[A-Za-z0-9_-]{16,100}$/
/** A run that goes on is looked at again as often as its comment is edited. */
const REFRESH_SECONDS = 5

/** The page of one run: state, steps and kept output; everything shown is escaped. */
export async function runPage(app: App, id: string): Promise<Markup | undefined> {
  const stored = ID.test(id) ? (await app.store.get<JobDocument>(keys.job(id)))?.value : undefined
  if (!stored) return undefined
  const { job, plan, log } = stored
  const output = (await listAll<LogDocument>(app.store, keys.logs(id))).map(({ value }) => value.text).join('')
  const { order } = job
  const now = Date.parse(await app.store.now())
  const [sign, state, look] = STATES[job.state]
  const progress = 'progress' in job ? job.progress : undefined
  const about = [
    ...(order.pull === undefined ? [] : [html`pull ${pullRequestPrefix(stored.repo.forge)}${order.pull}`]),
    html`commit <code title="${order.commit}">${order.commit.slice(0, 7)}</code>`,
    html`plan <code>${order.planDigest.slice(0, 8)}</code>`,
    html`${state} since <time datetime="${stored.since}">${formatTime(stored.since, now)}</time>`,
  ]
  return page(
    `${order.cluster}: ${state} · Slipway`,
    html`<h1>${order.cluster}: <span class="${look}">${sign} ${state}</span></h1>
      ${told(job, now)}
      ${job.state === 'running' && progress !== undefined && progress.total > 0 ? html`<progress value="${progress.done.length}" max="${progress.total}"></progress>` : ''}
      <p class="quiet">${about.map((part, at) => html`${at === 0 ? '' : ' · '}${part}`)}</p>
      ${plan === undefined ? '' : steps(plan, progress)}
      <h2>Output</h2>
      ${output === '' ? html`<p class="quiet">None was kept.</p>` : html`<pre>${output}</pre>`}
      ${log.dropped > 0 ? html`<p>${log.dropped} characters from the middle were not kept.</p>` : ''}`,
    job.state === 'running' || job.state === 'queued' ? REFRESH_SECONDS : undefined,
  )
}

const STATES: { readonly [S in Job['state']]: readonly [sign: string, words: string, look: string] } = {
  waiting: ['○', 'waiting', 'quiet'],
  queued: ['○', 'queued', 'quiet'],
  running: ['◐', 'running', 'busy'],
  stopped: ['✖', 'stopped', 'bad'],
  succeeded: ['✔', 'done', 'good'],
  cancelled: ['✖', 'cancelled', 'bad'],
  superseded: ['○', 'replaced by a newer plan', 'quiet'],
}

function steps(plan: NonNullable<JobDocument['plan']>, progress: Progress | undefined): Markup {
  const done = new Map(progress?.done.map((step) => [step.step, step]))
  const running = new Map(progress?.running.map((step) => [step.step, step]))
  const failed = new Map(progress?.failed.map((step) => [step.step, step]))
  const row = (id: string): readonly [sign: Markup | string, how: string] => {
    const end = done.get(id)
    if (end?.outcome === 'away') return ['○', 'its machine is away: left for another time']
    if (end) return [html`<span class="good">✔</span>`, end.outcome === 'already' ? 'was so already' : age(end.tookMs)]
    if (failed.has(id)) return [html`<span class="bad">✖</span>`, failed.get(id)?.problem.what ?? 'failed']
    if (running.has(id)) return [html`<span class="busy">◐</span>`, running.get(id)?.text ?? 'going on']
    return ['', 'to do']
  }
  return html`<h2>${plan.steps.length} steps</h2>
    <table>
      ${plan.steps.map(({ id, summary }) => {
        const [sign, how] = row(id)
        return html`<tr title="${id}">
          <td>${sign}</td>
          <td><code>${stepLabels(id).target}</code></td>
          <td>${summary}</td>
          <td class="quiet">${how}</td>
        </tr>`
      })}
    </table>`
}

/** What a person wants to know first. */
function told(job: Job, now: number): Markup {
  switch (job.state) {
    case 'waiting':
      return problem(job.why)
    case 'queued':
      return html`<p class="lead">It waits for a runner.</p>`
    case 'running': {
      const done = `${job.progress.done.length} of ${job.progress.total} steps done`
      const since = offlineSince(job, now)
      return html`<p class="lead">
        ${since === undefined ? `Runs on ${job.runner}: ${done}.` : `No word from runner ${job.runner} since ${formatTime(since, now)}: ${done} by then.`}
      </p>`
    }
    case 'stopped':
      return problem(job.problem)
    case 'succeeded':
      return job.notes.length === 0
        ? html``
        : html`<ul class="lead">
            ${job.notes.map((note) => html`<li>${inline(note)}</li>`)}
          </ul>`
    case 'cancelled':
      return html`<p class="lead">${job.by} asked for it. What was done stands.</p>`
    case 'superseded':
      return html`<p class="lead">The newer plan covers what this one had left.</p>`
    default:
      return job satisfies never
  }
}

function problem({ what, remedy }: ProblemFields): Markup {
  return html`<p class="lead">${inline(what)}</p>
    ${remedy === undefined ? '' : html`<p class="lead">→ ${inline(remedy)}</p>`}`
}

/** Text in which backticks mark what is typed. */
function inline(text: string): Markup {
  return html`${text.split('`').map((part, at) => (at % 2 === 1 ? html`<code>${part}</code>` : part))}`
}
