import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { resolveVersions } from '../../../src/blueprint/versions.ts'
import type { Facts } from '../../../src/core/model/facts.ts'
import type { Plan } from '../../../src/core/model/plan.ts'
import { Problem } from '../../../src/core/base/problem.ts'
import { listNames } from '../../../src/core/base/name-list.ts'
import { windowAt } from '../../../src/core/policy/maintenance-window.ts'
import { zoneOffsets } from '../../../src/ports/zone-offsets.ts'
import { jobDenials } from '../../../src/core/policy/runner-denials.ts'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import { planUnattended, unlistedMachines } from '../../../src/core/unattended/plan.ts'
import { pending, waitFor } from '../../clients/wait-for.ts'
import type { Gate } from '../../executor/gate.ts'
import { watchEmergencyStop } from '../../state/emergency-stop.ts'
import { assertNoMaintenance } from '../../state/maintenance.ts'
import { lockWriter } from '../../state/writer-lock.ts'
import { deniedProblem } from '../../workflows/policy/policy.ts'
import { connect, currentTime, inspect, type UpdateContext } from './context.ts'
import { acquireLease } from './lease.ts'
import { openRunLog, type RunLog, runStep } from './run-steps.ts'
import { appliedSpec, specAt } from './specs.ts'
import { stopAfterFailure } from './stop.ts'

/** After a control plane has restarted, the other nodes need a moment to report again. */
const SETTLE_MS = 120_000
const SETTLE_INTERVAL_MS = 10_000

interface Run {
  readonly signal: AbortSignal
  /** The machines that this run has updated. */
  readonly done: Set<string>
  /** Opened before the first step. */
  log?: RunLog
}

/** When the maintenance window closes, in epoch milliseconds. `undefined` unless unattended updates may start now. */
export function openUntil(spec: BuiltSpec | undefined, now: number): number | undefined {
  const window = spec?.upgrades.unattended === true ? spec.upgrades.window : undefined
  const state = window && windowAt(window, now, zoneOffsets)
  return state?.open === true ? state.until : undefined
}

/**
 * Updates one machine after another, until none is left, the window closes or one fails. Every condition is checked again
 * before each machine. The outcome is stored.
 * @throws Problem that says why the run must wait. No machine is being changed then.
 */
export async function runUnattended<Lan>(context: UpdateContext<Lan>): Promise<void> {
  const { keys, cluster, clock } = context
  using _ = lockWriter(keys, cluster, clock.now())
  using emergency = watchEmergencyStop(keys)
  const run: Run = { signal: AbortSignal.any([context.signal, emergency.signal]), done: new Set() }
  let outcome: 'succeeded' | 'stopped' = 'stopped'
  try {
    outcome = await updateMachines(context, run)
  } catch (error) {
    if (error instanceof Problem) run.log?.emit({ kind: 'refused', problem: error.toJSON() })
    throw error
  } finally {
    run.log?.emit({ kind: 'finished', outcome, notes: [] })
  }
}

async function updateMachines<Lan>(context: UpdateContext<Lan>, run: Run): Promise<'succeeded' | 'stopped'> {
  const { mirror, enrolled, clock, store } = context
  let remaining: readonly string[] = []
  let unlisted: readonly string[] = []
  let gate: Gate<Lan> | undefined
  for (;;) {
    run.signal.throwIfAborted()
    const merged = await specAt(context, await mirror(enrolled.repository).fetch())
    const closesAt = openUntil(merged, clock.now())
    if (merged === undefined || closesAt === undefined) return complete(context, remaining, unlisted, undefined)
    const next = await planNext(context, run, await appliedSpec(context, merged))
    const { spec, plan, facts } = next
    unlisted = next.unlisted
    remaining = machinesOf(plan)
    const [machine] = remaining
    if (machine === undefined) return complete(context, [], unlisted, closesAt)

    await using lease = await acquireLease(context, plan)
    await context.abortBackup()
    await using lan = await connect(context, spec, lease.fence)
    const isFirst = run.log === undefined
    const log = (run.log ??= openRunLog(context, plan))
    gate ??= context.lan.gate?.({ facts, ignoreUnhealthy: store.read().ignoreUnhealthy === true })
    const execution = { plan, lan, gate, log, signal: AbortSignal.any([run.signal, lease.lost]) }
    if (isFirst) {
      const backup = plan.steps.find(({ step }) => step.kind === 'snapshot-etcd')
      const failure = backup ? (await runStep(context, execution, backup))?.what : 'backups are not configured'
      if (failure !== undefined) throw backupProblem(spec.name, failure)
    }
    execution.signal.throwIfAborted()
    // The next window may have opened when this one closed.
    if (openUntil(merged, clock.now()) === undefined) return complete(context, remaining, unlisted, undefined)

    for (const step of plan.steps.filter((one) => one.machine === machine)) {
      // No installation may begin just before a shutdown. The stored step counts as interrupted afterwards.
      if (step.step.kind !== 'uncordon-node') assertNoMaintenance(context.keys, context.cluster)
      const running = { run: log.id, machine, step: step.id, kind: step.step.kind }
      store.write({ running })
      const failure = await runStep(context, execution, step)
      if (failure === undefined) continue
      // After a shutdown, the next process finds the record and uncordons the node.
      if (!context.signal.aborted) await stopAfterFailure(context, running, failure.toJSON(), { ...execution, spec })
      return 'stopped'
    }
    run.done.add(machine)
    remaining = remaining.slice(1)
    const updated = [...new Set([...store.read().updated, machine])]
    store.write({ running: undefined, unfinished: undefined, ignoreUnhealthy: undefined, updated })
  }
}

/**
 * Plans what is left from fresh facts.
 * @throws Problem `updates.unhealthy`, `runner.denied`
 */
async function planNext<Lan>(
  context: UpdateContext<Lan>,
  { done, signal }: Run,
  applied: BuiltSpec,
): Promise<{
  readonly spec: BuiltSpec
  readonly plan: Plan
  readonly facts: Facts
  readonly unlisted: readonly string[]
}> {
  const { clock, config, enrolled, store } = context
  await using lan = await connect(context, applied, 0)
  const withinMs = done.size === 0 ? 0 : SETTLE_MS
  const wait = { signal, withinMs, intervalMs: SETTLE_INTERVAL_MS }
  return await waitFor(clock, wait, async () => {
    const facts = await inspect(context, applied, lan)
    const spec = resolveVersions(applied, facts)
    const drawn = blueprint(spec)
    const scope = { excluded: done, runnerHosts: new Set<string>(), unfinished: store.read().unfinished }
    const reachable = (name: string): boolean => facts.machines[name]?.host?.reachable === true
    const unlisted = new Set(unlistedMachines(spec, facts))
    const candidates = new Set([...machinesOf(planUnattended(spec, drawn, facts, scope).plan), ...unlisted])
    for (const name of [...candidates].filter(reachable)) {
      if (!(await context.lan.probe(name, lan)).isRunnerHost) continue
      scope.runnerHosts.add(name)
      unlisted.delete(name)
    }
    const { plan, blocker } = planUnattended(spec, drawn, facts, scope)
    if (blocker !== undefined) return pending(blocker.what, blocker)
    const denials = plan.steps.length === 0 ? [] : jobDenials({ plan, spec, facts }, enrolled.fullName, config)
    if (denials.length > 0) throw deniedProblem(denials, config, 'the updates')
    return { spec, plan, facts, unlisted: [...unlisted] }
  })
}

function machinesOf({ steps }: Plan): readonly string[] {
  return [...new Set(steps.flatMap(({ machine }) => machine ?? []))]
}

/**
 * @param unlisted - The machines whose updates apt could not list. They delay no other machine, but the run is no success.
 * @param closesAt - The end of the current window, if nothing is left to do in it.
 * @throws Problem `updates.unknown`
 */
function complete<Lan>(
  context: UpdateContext<Lan>,
  remaining: readonly string[],
  unlisted: readonly string[],
  closesAt: number | undefined,
): 'succeeded' {
  const { store } = context
  const { updated, result } = store.read()
  if (closesAt !== undefined) store.write({ unfinished: undefined })
  if (unlisted.length > 0) throw unlistedProblem(unlisted, updated)
  const since = currentTime(context)
  const earlier = result?.state === 'succeeded' ? result : undefined
  store.write({
    updated: [],
    result:
      updated.length === 0 ? earlier : { state: 'succeeded', since, machines: [...updated], remaining: [...remaining] },
    ...(closesAt !== undefined && { notBefore: new Date(closesAt).toISOString() }),
  })
  return 'succeeded'
}

function unlistedProblem(unlisted: readonly string[], updated: readonly string[]): Problem {
  const others = updated.length === 0 ? '' : `; updated ${listNames(updated)}`
  return new Problem({
    code: 'updates.unknown',
    what: `apt cannot list the pending updates on ${listNames(unlisted)}, so they were not installed${others}`,
    remedy:
      'Run `apt-get update` and `apt-get --simulate upgrade` there, and fix the errors and warnings that they print.',
    retry: 'later',
  })
}

function backupProblem(cluster: string, cause: string): Problem {
  return new Problem({
    code: 'updates.backup',
    what: `the backup failed: ${cause}`,
    remedy: `Fix the cause, and check with \`slipway backup now ${cluster}\` on the runner.`,
    retry: 'later',
  })
}
