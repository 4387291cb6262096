import { html } from 'hono/html'
import type { App } from '../app/app.ts'
import { requestTerm } from '../app/forge-terms.ts'
import { listAll } from '../app/state/update-document.ts'
import { type JobDocument, keys, type LogDocument } from '../app/state/documents.ts'
import type { Job, Progress } from '../core/model/job.ts'
import type { ProblemFields } from '../core/model/problem.ts'
import { age } from '../core/report/plan.ts'
import { pullRequestPrefix } from '../core/report/pull-request-prefix.ts'
import { formatTime, offlineSince } from '../core/report/offline-runner.ts'
import { stepLabels } from '../core/report/step-labels.ts'
import { type Markup, page } from './page.ts'

/** Job IDs have at least 120 random bits, so only readers of the pull request know the link. */
const ID = /^[A-Za-z0-9_-]{16,100}$/
/** The page of an active run reloads about as often as its comment is updated. */
const REFRESH_SECONDS = 5

/** The page of one run: state, steps and stored output, all escaped. */
export async function runPage(app: App, id: string): Promise<Markup | undefined> {
  const stored = ID.test(id) ? (await app.store.get<JobDocument>(keys.job(id)))?.value : undefined
  if (!stored) return undefined
  const { job, plan, log } = stored
  const output = (await listAll<LogDocument>(app.store, keys.logs(id))).map(({ value }) => value.text).join('')
  const { order } = job
  const now = Date.parse(await app.store.now())
  const [icon, state, cssClass] = STATES[job.state]
  const progress = 'progress' in job ? job.progress : undefined
  const about = [
    ...(order.pull === undefined
      ? []
      : [html`${requestTerm(stored.repo)} ${pullRequestPrefix(stored.repo.forge)}${order.pull}`]),
    html`commit <code title="${order.commit}">${order.commit.slice(0, 7)}</code>`,
    html`plan <code>${order.planDigest.slice(0, 8)}</code>`,
    html`${state} since <time datetime="${stored.since}">${formatTime(stored.since, now)}</time>`,
  ]
  return page(
    `${order.cluster}: ${state} · Slipway`,
    html`<h1>${order.cluster}: <span class="${cssClass}">${icon} ${state}</span></h1>
      ${lead(job, now)}
      ${job.state === 'running' && progress !== undefined && progress.total > 0 ? html`<progress value="${progress.done.length}" max="${progress.total}"></progress>` : ''}
      <p class="quiet">${about.map((part, at) => html`${at === 0 ? '' : ' · '}${part}`)}</p>
      ${plan === undefined ? '' : steps(plan, progress)}
      <h2>Output</h2>
      ${output === '' ? html`<p class="quiet">No output.</p>` : html`<pre>${output}</pre>`}
      ${log.dropped > 0 ? html`<p>${log.dropped} characters were omitted from the middle.</p>` : ''}`,
    job.state === 'running' || job.state === 'queued' ? REFRESH_SECONDS : undefined,
  )
}

const STATES: { readonly [S in Job['state']]: readonly [sign: string, label: string, cssClass: string] } = {
  waiting: ['○', 'waiting', 'quiet'],
  queued: ['○', 'queued', 'quiet'],
  running: ['◐', 'running', 'busy'],
  stopped: ['✖', 'stopped', 'bad'],
  succeeded: ['✔', 'done', 'good'],
  cancelled: ['✖', 'cancelled', 'bad'],
  superseded: ['○', 'superseded by a newer plan', 'quiet'],
}

function steps(plan: NonNullable<JobDocument['plan']>, progress: Progress | undefined): Markup {
  const done = new Map(progress?.done.map((step) => [step.step, step]))
  const running = new Map(progress?.running.map((step) => [step.step, step]))
  const failed = new Map(progress?.failed.map((step) => [step.step, step]))
  const row = (id: string): readonly [sign: Markup | string, status: string] => {
    const end = done.get(id)
    if (end?.outcome === 'away') return ['○', 'skipped: the machine is offline']
    if (end) return [html`<span class="good">✔</span>`, end.outcome === 'already' ? 'unchanged' : age(end.tookMs)]
    if (failed.has(id)) return [html`<span class="bad">✖</span>`, failed.get(id)?.problem.what ?? 'failed']
    if (running.has(id)) return [html`<span class="busy">◐</span>`, running.get(id)?.text ?? 'running']
    return ['', 'pending']
  }
  return html`<h2>${plan.steps.length} steps</h2>
    <table>
      ${plan.steps.map(({ id, summary }) => {
        const [icon, status] = row(id)
        return html`<tr title="${id}">
          <td>${icon}</td>
          <td><code>${stepLabels(id).target}</code></td>
          <td>${summary}</td>
          <td class="quiet">${status}</td>
        </tr>`
      })}
    </table>`
}

/** The page's lead: the job's state, or its problem and remedy. */
function lead(job: Job, now: number): Markup {
  switch (job.state) {
    case 'waiting':
      return problem(job.why)
    case 'queued':
      return html`<p class="lead">Waiting for a runner.</p>`
    case 'running': {
      const done = `${job.progress.done.length} of ${job.progress.total} steps done`
      const since = offlineSince(job, now)
      return html`<p class="lead">
        ${since === undefined ? `Running on ${job.runner}: ${done}.` : `Runner ${job.runner} has been offline since ${formatTime(since, now)}: ${done}.`}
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
      return html`<p class="lead">Cancelled by ${job.by}. Completed steps are not rolled back.</p>`
    case 'superseded':
      return html`<p class="lead">The newer plan includes the remaining steps of this one.</p>`
    default:
      return job satisfies never
  }
}

function problem({ what, remedy }: ProblemFields): Markup {
  return html`<p class="lead">${inline(what)}</p>
    ${remedy === undefined ? '' : html`<p class="lead">→ ${inline(remedy)}</p>`}`
}

/** Renders text in backticks as code. */
function inline(text: string): Markup {
  return html`${text.split('`').map((part, at) => (at % 2 === 1 ? html`<code>${part}</code>` : part))}`
}
