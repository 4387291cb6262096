import { html } from 'hono/html'
import { clusterPath } from '../../app/dashboard-links.ts'
import type { App } from '../../app/app.ts'
import { readableRepository, type Viewer } from '../../app/dashboard/sessions.ts'
import { enrolledRunners, isInMaintenance } from '../../app/runners/eligible-runners.ts'
import { type JobDocument, keys, type LogDocument, type StoredPlan } from '../../app/state/documents.ts'
import { listAll } from '../../app/state/update-document.ts'
import { count } from '../../core/base/count.ts'
import { formatDuration } from '../../core/base/duration.ts'
import { formatLog } from '../../core/base/instant.ts'
import { noProgress, type Progress } from '../../core/model/job.ts'
import { maintenanceProblem } from '../../core/model/maintenance.ts'
import { isUnclaimed, offlineSince } from '../../core/report/offline-runner.ts'
import { headline } from '../../core/report/plan-summary.ts'
import { type Markup, page } from './layout.ts'
import { activeRefresh, duration, progressBar, RUN_STATES, runNotice } from './run-status.ts'
import { timeline, timelineRows } from './timeline.ts'
import {
  badge,
  commitLink,
  figures,
  forgeLink,
  inline,
  mark,
  notice,
  pullRequestLink,
  relativeTime,
  section,
  type Status,
  table,
} from './widgets.ts'
import { runTitle } from '../../app/dashboard/runs.ts'

/** Job IDs have at least 120 random bits, so only readers of the pull request know the link. */
const ID = /^[A-Za-z0-9_-]{16,100}$/

/** A longer plan shows only its running and failed steps at first. */
const UNFOLDED_STEPS = 5

/**
 * The page of one run: state, timeline, steps and stored output. Unless `readersOnly` is set, the link alone opens it,
 * but only a viewer who can read the repository gets its name, the pull request's title and links into it.
 */
export async function runPage(
  app: App,
  id: string,
  viewer: Viewer | undefined,
  { readersOnly = false } = {},
): Promise<Markup | undefined> {
  const stored = ID.test(id) ? (await app.store.get<JobDocument>(keys.job(id)))?.value : undefined
  if (!stored) return undefined
  const { job, plan, log, repo } = stored
  const repository = readableRepository(viewer, repo)
  if (readersOnly && repository === undefined) return undefined
  const output = (await listAll<LogDocument>(app.store, keys.logs(id))).map(({ value }) => value.text).join('')
  const { order } = job
  const instant = await app.store.now()
  const now = Date.parse(instant)
  const isPaused = isUnclaimed(job, now) && isInMaintenance(await enrolledRunners(app, repo), order.cluster, instant)
  const title = repository && (await runTitle(app, stored))
  const status = RUN_STATES[job.state]
  const notes = job.state === 'succeeded' ? job.notes : []
  const hasSteps = plan !== undefined && plan.steps.length > 0
  const progress = 'progress' in job ? job.progress : noProgress
  const offline = job.state === 'running' ? offlineSince(job, now) : undefined
  const lastReport = offline === undefined ? now : Date.parse(offline)
  return page(
    { title: `${order.cluster}: ${status[1]}`, viewer, section: 'Runs', refreshSeconds: activeRefresh([job]) },
    html`<div class="title">
        <h1>
          Run of
          ${repository ? html`<a href="${clusterPath(repo, order.cluster)}">${order.cluster}</a>` : order.cluster}
        </h1>
        ${badge(status)} ${title !== undefined && html`<p>${title}</p>`}
        ${plan && html`<p class="quiet">Plan <code>${order.planDigest.slice(0, 8)}</code>: ${headline(plan)}</p>`}
      </div>
      <div>${isPaused ? notice('warn', maintenanceProblem(order.cluster).toJSON()) : runNotice(job, now)}</div>
      ${figures([
        ['Repository', repository && forgeLink(repository, '', repository.fullName)],
        ['Change', pullRequestLink(repo, repository, order)],
        ['Commit', commitLink(repository, order.commit)],
        ['Runner', stored.runner],
        ['Created', relativeTime(order.createdAt, now)],
        ['Duration', duration(job, now)],
        ['Progress', progressBar(job)],
      ])}
      ${hasSteps && section('Timeline', timeline(timelineRows(plan, progress, lastReport)))}
      ${
        notes.length > 0 &&
        section(
          'Notes',
          html`<ul class="card">
            ${notes.map((note) => html`<li>${inline(note)}</li>`)}
          </ul>`,
        )
      }
      ${hasSteps && steps(plan, progress)}
      ${section(
        'Output',
        html`${output === '' ? html`<p class="card quiet">No output.</p>` : html`<div class="card output" role="region" aria-label="Output" tabindex="0"><pre>${formatLog(output)}</pre></div>`}
        ${log.dropped > 0 && html`<p>${log.dropped} characters were omitted from the middle.</p>`}`,
      )}`,
  )
}

function steps(plan: StoredPlan, progress: Progress): Markup {
  const statuses = stepStatuses(progress)
  const list = (listed: StoredPlan['steps']): Markup =>
    table(
      ['Step', 'Change', 'Status'],
      listed.map(({ id, summary }) => [
        html`<code>${id}</code>`,
        summary,
        mark(statuses.get(id) ?? ['quiet', 'pending']),
      ]),
    )
  const title = count(plan.steps.length, 'step')
  if (plan.steps.length <= UNFOLDED_STEPS) return section(title, list(plan.steps))
  const active = plan.steps.filter(({ id }) => ['busy', 'bad'].includes(statuses.get(id)?.[0] ?? ''))
  // The wrapper keeps the place of <details>, so that an update in place does not close it.
  return section(
    title,
    html`<div>${active.length > 0 && list(active)}</div>
      <details>
        <summary>All steps</summary>
        ${list(plan.steps)}
      </details>`,
  )
}

function stepStatuses({ running, failed, done }: Progress): ReadonlyMap<string, Status> {
  const statuses = new Map<string, Status>()
  for (const { step, text = 'running' } of running) statuses.set(step, ['busy', text])
  for (const { step, problem } of failed) statuses.set(step, ['bad', problem.what])
  for (const { step, outcome, tookMs } of done)
    statuses.set(
      step,
      outcome === 'away'
        ? ['quiet', 'skipped: the machine is offline']
        : ['good', outcome === 'already' ? 'unchanged' : formatDuration(tookMs)],
    )
  return statuses
}
