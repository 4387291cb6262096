import { html } from 'hono/html'
import { clusterPath } from '../../app/dashboard-links.ts'
import type { RunView } from '../../app/dashboard/runs.ts'
import { headline } from '../../core/report/plan-summary.ts'
import { type Markup, page, type PageOptions } from './layout.ts'
import { activeRefresh, duration, IDLE_REFRESH_SECONDS, progressBar, RUN_STATES } from './run-status.ts'
import { badge, commitLink, type Content, pullRequestLink, relativeTime, table } from './widgets.ts'

export function runsPage(options: PageOptions, runs: readonly RunView[], pages: Content, now: number): Markup {
  const refreshSeconds = activeRefresh(runs.map(({ document }) => document?.job)) ?? IDLE_REFRESH_SECONDS
  return page(
    { ...options, section: 'Runs', refreshSeconds },
    html`<h1>${options.title}</h1>
      ${runsTable(runs, now)}${pages}`,
  )
}

export function runsTable(runs: readonly RunView[], now: number): Markup {
  const rows = runs.map(({ repository, cluster, document, title }) => {
    const where = html`<a href="${clusterPath(repository, cluster)}">${cluster}</a
      ><small>${repository.fullName}</small>`
    if (document === undefined) return ['Expired or unreadable', undefined, where, undefined, undefined, undefined]
    const { job, plan } = document
    const { order } = job
    const summary = plan === undefined ? 'no plan' : headline(plan)
    return [
      html`<a href="/runs/${order.id}">${title ?? summary}</a
        >${title !== undefined && html`<small>${summary}</small>`}`,
      html`${badge(RUN_STATES[job.state])} ${progressBar(job)}`,
      where,
      html`${pullRequestLink(repository, repository, order)}<small>${commitLink(repository, order.commit)}</small>`,
      relativeTime(order.createdAt, now),
      duration(job, now),
    ]
  })
  return table(['Run', 'Status', 'Cluster', 'Change', 'Created', 'Duration'], rows, 'No runs in the last 90 days.')
}
