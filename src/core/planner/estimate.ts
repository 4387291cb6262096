import { usesEtcd, kindOf, type StepDurations, type TimedStep, medianSeconds } from './step-durations.ts'
import type { PlannedStep, StepId, StepKind } from '../model/step.ts'

/**
 * How long steps take on ordinary home hardware with SSDs, in seconds: planning values from public measurements and
 * experience, shown as an estimate only. Nothing waits by them.
 */
const SECONDS: { readonly [K in StepKind]: number } = {
  'fetch-image': 60,
  'create-vm': 30,
  'resize-vm': 15,
  'attach-disks': 5,
  'start-vm': 5,
  'destroy-vm': 15,
  'await-host': 45,
  'prepare-host': 100,
  'mount-disks': 10,
  'update-packages': 120,
  'init-control-plane': 75,
  'join-node': 30,
  'init-k3s': 45,
  'join-tailnet': 10,
  'join-k3s': 30,
  'upgrade-node': 30,
  'uncordon-node': 20,
  'drain-node': 60,
  'remove-node': 10,
  'label-node': 2,
  'snapshot-etcd': 10,
  'renew-certificates': 60,
  'update-kube-vip': 30,
  'apply-component': 60,
  'remove-component': 5,
  'register-deploy-key': 3,
  'install-engine': 60,
  'point-engine': 20,
  'reset-host': 20,
  'remove-deploy-key': 3,
  'await-cluster': 30,
}

/**
 * On a control plane: kubeadm starts its four static pods anew, one after another, which took 173 s each time on three
 * machines that had nothing else to do; one that joins fetches the same images as the first.
 */
const SECONDS_BESIDE_ETCD: Partial<Record<StepKind, number>> = { 'upgrade-node': 180, 'join-node': 75 }

/** Image downloads to one storage, and disks written to it, go one or two at a time. */
const AT_ONCE: readonly (readonly [prefix: string, limit: number])[] = [
  ['etcd:', 1],
  ['image:', 1],
  ['storage:', 2],
]

/** A step without what it does: enough to tell when it begins and how long it takes. */
export type StepOutline = Pick<PlannedStep, 'id' | 'after' | 'uses'>

export interface Estimate {
  readonly seconds: number
  /** The chain that decides how long it takes, in order. */
  readonly criticalPath: readonly StepId[]
  /** Most steps that run side by side. */
  readonly widest: number
}

/**
 * Plays the plan through as a runner would: each step as early as it may start.
 * @param pace - What such steps took here before; the planning values above count for the others.
 */
export function estimate(plan: { readonly steps: readonly StepOutline[] }, pace: StepDurations = {}): Estimate {
  const runs = new Map<StepId, { readonly start: number; readonly end: number; readonly behind?: StepId }>()
  const lanes = new Map<string, { end: number; id?: StepId }[]>()
  for (const step of plan.steps) {
    let start = 0
    let behind: StepId | undefined
    const wait = (end: number, id: StepId | undefined) => {
      if (end > start && id !== undefined) [start, behind] = [end, id]
    }
    for (const id of step.after) wait(runs.get(id)?.end ?? 0, id)
    const taken = step.uses.map((resource) => freest(lanes, resource))
    for (const lane of taken) wait(lane.end, lane.id)
    const end = start + (medianSeconds(pace, step) ?? secondsOf(step))
    for (const lane of taken) Object.assign(lane, { end, id: step.id })
    runs.set(step.id, { start, end, ...(behind === undefined ? {} : { behind }) })
  }
  return {
    seconds: Math.max(0, ...[...runs.values()].map(({ end }) => end)),
    criticalPath: criticalPath(runs),
    widest: widest([...runs.values()]),
  }
}

/** What is left when some steps are done; those that run count in full. */
export function estimateRemaining(
  steps: readonly StepOutline[],
  done: ReadonlySet<StepId>,
  pace?: StepDurations,
): number {
  return estimate({ steps: steps.filter(({ id }) => !done.has(id)) }, pace).seconds
}

/** `about 14 minutes`, `less than a minute`, `about 2 hours`: no more exact than the values behind it. */
export function formatEstimate(seconds: number): string {
  if (seconds < 50) return 'less than a minute'
  const minutes = Math.round(seconds / 60)
  if (minutes < 90) return `about ${minutes} minute${minutes === 1 ? '' : 's'}`
  return `about ${Math.round(minutes / 60)} hours`
}

function secondsOf(step: TimedStep): number {
  const kind = kindOf(step)
  if (!Object.hasOwn(SECONDS, kind)) return UNKNOWN_SECONDS
  return (usesEtcd(step) ? SECONDS_BESIDE_ETCD[kind as StepKind] : undefined) ?? SECONDS[kind as StepKind]
}

/** For a kind that a newer runner knows. */
const UNKNOWN_SECONDS = 30

function freest(lanes: Map<string, { end: number; id?: StepId }[]>, resource: string): { end: number; id?: StepId } {
  const limit = AT_ONCE.find(([prefix]) => resource.startsWith(prefix))?.[1] ?? 1
  const present = lanes.get(resource) ?? Array.from({ length: limit }, () => ({ end: 0 }))
  lanes.set(resource, present)
  return present.reduce((best, lane) => (lane.end < best.end ? lane : best))
}

function criticalPath(runs: ReadonlyMap<StepId, { readonly end: number; readonly behind?: StepId }>): StepId[] {
  let last: StepId | undefined
  let latest = -1
  for (const [id, { end }] of runs) if (end > latest) [last, latest] = [id, end]
  const path: StepId[] = []
  for (; last !== undefined; last = runs.get(last)?.behind) path.unshift(last)
  return path
}

function widest(runs: readonly { readonly start: number; readonly end: number }[]): number {
  const moments = runs.flatMap(({ start, end }) => [[start, 1] as const, [end, -1] as const])
  moments.sort(([at, change], [otherAt, otherChange]) => at - otherAt || change - otherChange)
  let now = 0
  let most = 0
  for (const [, change] of moments) most = Math.max(most, (now += change))
  return most
}
