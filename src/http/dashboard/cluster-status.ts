import { html } from 'hono/html'
import type { ClusterView } from '../../app/dashboard/clusters.ts'
import { ENGINE_TITLES } from '../../core/gitops/engine-problem.ts'
import type { EngineStatus, NodeFacts } from '../../core/model/facts.ts'
import type { Job } from '../../core/model/job.ts'
import { DUE_SOON_MS } from '../../core/report/rotation/key-table.ts'
import { offlineSince } from '../../core/report/offline-runner.ts'
import type { Markup } from './layout.ts'
import { rolloutFailure } from './rollouts-section.ts'
import { type Content, mark, relativeTime, type Status } from './widgets.ts'

/** Facts are gathered every ten minutes. After three missed rounds they no longer vouch for the cluster. */
const STALE_FACTS_MS = 1_800_000

const UNFINISHED: { readonly [S in Job['state']]?: Status } = {
  running: ['busy', 'Applying'],
  queued: ['quiet', 'Queued'],
  waiting: ['warn', 'Waiting'],
  stopped: ['bad', 'Run failed'],
  cancelled: ['warn', 'Run cancelled'],
}

/** The one thing that matters most about a cluster. */
export function clusterStatus(view: ClusterView, now: number): Status {
  const { document, spec, drift, problem } = view
  const [job, facts] = [view.job?.job, view.facts?.facts]
  if (facts?.detached) return ['quiet', 'Detached']
  if (document.orphaned) return ['quiet', 'Spec deleted']
  if (view.inMaintenance) return ['warn', 'In maintenance']
  if (job?.state === 'running' && offlineSince(job, now) !== undefined) return ['warn', 'Runner offline']
  const unfinished = job && UNFINISHED[job.state]
  if (unfinished) return unfinished
  if (spec?.imported && spec.destroy) return ['quiet', 'No longer managed']
  if (facts?.apiSilent) return ['bad', 'Unreachable']
  const failure = rolloutFailure(view)
  if (failure) return failure
  if (problem) return ['warn', 'Needs attention']
  if (facts === undefined) return ['quiet', 'Not inspected']
  if (facts.kubernetes === undefined && !drift) return ['quiet', spec?.destroy ? 'Destroyed' : 'Not created']
  if (hasStaleFacts(view, now)) return ['warn', 'No recent facts']
  if (drift) return ['warn', `Drifted (${drift.differences.length})`]
  const nodeDown = nodesOf(view).some(({ node, optional }) => !optional && node?.ready !== true)
  const units = [facts.gitops?.status, ...(facts.health?.components ?? [])]
  if (nodeDown || units.some((unit) => unit?.state === 'failed')) return ['bad', 'Degraded']
  const pods = countUnhealthyPods(view)
  return pods > 0 ? ['warn', `Unhealthy pods (${pods})`] : ['good', 'Healthy']
}

/** An optional machine may be off, so its pods do not count then. */
function countUnhealthyPods(view: ClusterView): number {
  const { unhealthyPods = [], unhealthyPodCount = 0 } = view.facts?.facts.health ?? {}
  const offline = nodesOf(view).filter(({ node, optional }) => optional && node?.ready !== true)
  return unhealthyPodCount - unhealthyPods.filter(({ node }) => offline.some(({ name }) => name === node)).length
}

export function hasStaleFacts({ facts }: ClusterView, now: number): boolean {
  return facts !== undefined && now - Date.parse(facts.receivedAt) > STALE_FACTS_MS
}

interface NodeView {
  readonly name: string
  readonly role: string
  readonly optional?: true
  /** Absent if the machine has not joined, or if the API is unreachable. */
  readonly node: NodeFacts | undefined
}

/** The machines of the spec, followed by nodes that it does not name. */
export function nodesOf({ spec, facts }: ClusterView): readonly NodeView[] {
  const nodes = new Map(Object.entries(facts?.facts.kubernetes?.nodes ?? {}))
  const machines = new Map(spec?.machines.map((machine) => [machine.name, machine]))
  for (const [name, { role }] of nodes) if (!machines.has(name)) machines.set(name, { name, role })
  return [...machines.values()].map((machine) => ({ ...machine, node: nodes.get(machine.name) }))
}

export function readyNodes(view: ClusterView): string | undefined {
  const nodes = nodesOf(view)
  return view.facts?.facts.kubernetes && `${nodes.filter(({ node }) => node?.ready).length}/${nodes.length}`
}

export const ENGINE_STATES: Readonly<Record<EngineStatus['state'], Status>> = {
  ready: ['good', 'synced'],
  progressing: ['busy', 'syncing'],
  failed: ['bad', 'failed'],
  unknown: ['quiet', 'unknown'],
}

export function gitopsStatus({ facts }: ClusterView): Content {
  const gitops = facts?.facts.gitops
  return gitops && html`${ENGINE_TITLES[gitops.engine]} ${mark(ENGINE_STATES[gitops.status?.state ?? 'unknown'])}`
}

export function dueTime(due: string, now: number): Markup {
  const left = Date.parse(due) - now
  if (left < 0) return html`${mark(['bad', 'overdue'])}, ${relativeTime(due, now)}`
  return left < DUE_SOON_MS ? html`<span class="warn">▲ ${relativeTime(due, now)}</span>` : relativeTime(due, now)
}
