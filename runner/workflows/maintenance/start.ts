import { Problem, type ProblemFields } from '../../../src/core/base/problem.ts'
import type { Machine } from '../../../src/core/spec/cluster-spec.ts'
import { monotonicNow } from '../../../src/ports/clock.ts'
import { pending, waitFor } from '../../clients/wait-for.ts'
import { lockOutChanges } from '../../state/change-lock.ts'
import { fileKeystore, type Keystore } from '../../state/keystore.ts'
import { STEP_GRACE_MS } from '../../state/maintenance.ts'
import { assertNotDetached } from '../lan-session.ts'
import { siteProblems } from '../policy/policy.ts'
import { pauseRecord } from './pause-record.ts'
import { isOff, powerOffOverSsh, type PowerState } from './power.ts'
import {
  attempt,
  type MachineResult,
  type MaintenanceRequest,
  openCluster,
  type Session,
  shareOfTime,
} from './session.ts'
import { namesOf, onProxmoxNode, placementDoubt, survey, type Surveyed } from './survey.ts'
import { assertQuorumRemains, type Cordons, drainNodes } from './vacate.ts'

/** A run needs a moment to end after its steps were interrupted. */
const RUN_ENDS_WITHIN_MS = STEP_GRACE_MS + 15_000

export interface StartRequest extends MaintenanceRequest {
  /** Stop only the VMs on this Proxmox node. */
  readonly proxmoxNode?: string | undefined
  /** Power off existing hosts too. */
  readonly hosts: boolean
}

/** `left-running` is on purpose. After `not-stopped`, the machine may still be running. */
export type StopOutcome = 'stopped' | 'already-off' | 'left-running' | 'not-stopped'

export interface StartResult {
  readonly machines: readonly MachineResult<StopOutcome>[]
  /** What the command went past. */
  readonly warnings: readonly ProblemFields[]
  /** A warning says that a machine may be running, or may start again. */
  readonly isInDoubt: boolean
}

interface StopResult extends MachineResult<StopOutcome> {
  /** It powered itself off, which Proxmox HA would take for a crash. */
  readonly mayRestart?: boolean
}

/**
 * Pauses all work on a cluster, then stops its workers, then its control planes.
 *
 * A whole cluster is neither cordoned nor drained: its pods have nowhere to go, the kubelet stops them gracefully, and the
 * cluster must work again when its machines boot, even if `maintenance end` never runs.
 * @throws Problem if no machine was stopped. The pause then stays only if something is left for `maintenance end` to undo.
 */
export async function startMaintenance(request: StartRequest): Promise<StartResult> {
  const { config, spec, clock, proxmoxNode } = request
  const deadline = monotonicNow(clock) + request.timeoutMs
  const [denied] = siteProblems(spec, undefined, config)
  if (denied !== undefined) throw denied
  assertNotDetached(config, spec)
  const keys = fileKeystore(config.state)
  // On battery, stopping the machines matters more than any record of it.
  const pause = pauseRecord(request, keys, proxmoxNode === undefined || request.force)
  const earlier = pause.update(({ starts }) => ({ starts: starts + 1 }))
  try {
    const warnings: ProblemFields[] = []
    using _lock = await awaitOtherRuns(request, keys).then((lock) => {
      if (lock === undefined) warnings.push(stillRunning(spec.name))
      return lock
    }, pause.tolerate)
    await using lan = await openCluster(request, keys)
    const session = { ...request, keys, lan, deadline }

    const found = await survey(session)
    const all = found.machines
    const doubt = placementDoubt(found, proxmoxNode)
    if (doubt !== undefined && proxmoxNode !== undefined && !request.force) throw new Problem(doubt)
    const selected = proxmoxNode === undefined ? all : onProxmoxNode(all, proxmoxNode)
    if (selected.length < all.length) {
      const record = (nodes: readonly string[]): void =>
        void pause.update(({ drained }) => ({ drained: union(drained, nodes) }))
      warnings.push(...(await vacate(session, selected, all, { earlier: earlier.drained, record })))
    }
    const toStop = selected.filter((one) => mustStop(one, request.hosts))
    const stopping = namesOf(toStop)
    const before = pause.update(({ stopped, wereOff, strays = [] }) => ({
      stopped: union(stopped, stopping),
      strays: union(
        strays,
        toStop.flatMap(({ strayId }) => strayId ?? []),
      ),
      wereOff: union(wereOff, namesOf(all.filter(({ state }) => isOff(state)))).filter(
        (name) => !stopped.includes(name) && !stopping.includes(name),
      ),
    }))

    const stop = (role: Machine['role'], withinMs: number): Promise<readonly StopResult[]> =>
      Promise.all(
        selected
          .filter((one) => one.role === role)
          .map((one) => stopMachine(session, one, withinMs, before.stopped.includes(one.name))),
      )
    const workers = await stop('worker', shareOfTime(session, 0.6))
    const results = [...workers, ...(await stop('control-plane', shareOfTime(session, 1)))]
    const doubts = [doubt, restartDoubt(results), pause.failure()].filter((one) => one !== undefined)
    return {
      machines: results.map(({ name, outcome, reason }) => ({ name, outcome, reason })),
      warnings: [...warnings, ...doubts],
      isInDoubt: doubts.length > 0,
    }
  } catch (error) {
    if (earlier.starts === 0) pause.forgetIfUntouched()
    throw error
  }
}

/** Waits for a job, a local run or `maintenance end` to notice the pause. Returns the lock, unless one is still running. */
function awaitOtherRuns(request: StartRequest, keys: Keystore): Promise<Disposable | undefined> {
  const { clock, spec, timeoutMs, signal, progress } = request
  const withinMs = Math.min(RUN_ENDS_WITHIN_MS, timeoutMs / 4)
  return waitFor(
    clock,
    { signal, progress, withinMs, intervalMs: 500, orElse: () => undefined },
    async () => lockOutChanges(keys, spec.name) ?? pending('waiting for the current run to finish its step'),
  )
}

function stillRunning(cluster: string): ProblemFields {
  return {
    code: 'maintenance.run-interrupted',
    what: `a job or another command was still changing ${cluster}`,
    remedy: 'A job resumes after maintenance, and checks its last step first. Run a command again.',
    retry: 'later',
  }
}

function restartDoubt(results: readonly StopResult[]): ProblemFields | undefined {
  const names = results.filter(({ mayRestart }) => mayRestart).map(({ name }) => name)
  if (names.length === 0) return undefined
  return {
    code: 'maintenance.may-restart',
    what: `Proxmox HA may restart what was shut down over SSH: ${names.join(', ')}`,
    remedy: 'Run this again when Proxmox accepts requests, or shut these VMs down in Proxmox.',
    retry: 'later',
  }
}

/**
 * Checks quorum and drains, when the rest of the cluster keeps running.
 * @returns the failures that `force` went past.
 */
async function vacate(
  session: Session,
  selected: readonly Surveyed[],
  all: readonly Surveyed[],
  cordons: Cordons,
): Promise<readonly ProblemFields[]> {
  const warnings: ProblemFields[] = []
  const check = (result: unknown): void => {
    if (!(result instanceof Problem)) return
    if (!session.force) throw result
    warnings.push({ code: result.code, what: result.what, retry: result.retry })
  }
  // A machine that is left running still goes down with its Proxmox node.
  const leaving = selected.filter(({ state }) => !isOff(state))
  const off = namesOf(all.filter(({ state }) => isOff(state)))
  check(
    await attempt(session, shareOfTime(session, 0.2), (context) => assertQuorumRemains(session, leaving, all, context)),
  )
  const stopping = namesOf(selected.filter((one) => mustStop(one, false)))
  if (stopping.length === 0) return warnings
  const drained = await attempt(session, shareOfTime(session, 0.5), (context) =>
    drainNodes(session, stopping, off, cordons, context),
  )
  check(drained instanceof Problem ? notDrained(session.spec.name, drained) : drained)
  return warnings
}

function notDrained(cluster: string, cause: Problem): Problem {
  if (cause.code === 'maintenance.not-drained') return cause
  return new Problem(
    {
      code: 'maintenance.not-drained',
      what: cause.what,
      remedy: `No machine was stopped. Fix the cause and run this again, stop the VMs anyway with --force, or go back with \`slipway maintenance end ${cluster}\`.`,
      retry: 'later',
    },
    { cause },
  )
}

function mustStop({ state, isOwn }: Surveyed, hosts: boolean): boolean {
  return !isOwn && !isOff(state) && state.kind !== 'off-limits' && (state.kind !== 'host' || hosts)
}

/** @param wasStopped - An earlier call has already tried to stop it. */
async function stopMachine(
  session: Session & StartRequest,
  surveyed: Surveyed,
  withinMs: number,
  wasStopped: boolean,
): Promise<StopResult> {
  const { name, machine, state, isOwn } = surveyed
  if (state.kind === 'off-limits') return { name, outcome: 'not-stopped', reason: state.reason }
  if (isOff(state)) return { name, outcome: 'already-off' }
  if (!mustStop(surveyed, session.hosts)) {
    const reason = isOwn
      ? 'this command runs on it, so shut it down last'
      : 'existing hosts are stopped only with --hosts'
    return { name, outcome: 'left-running', reason }
  }
  session.progress(`stopping ${name}`)
  const until = monotonicNow(session.clock) + withinMs
  const failures = state.kind === 'unknown' ? [state.reason] : []
  if (state.kind === 'vm') {
    const failure = await attempt(session, withinMs, (context) => state.power.shutDown(context))
    if (!(failure instanceof Problem)) return { name, outcome: 'stopped' }
    failures.push(failure.what)
  }
  // The guest can still shut itself down if Proxmox is unreachable, or a backup has locked the VM.
  const leftMs = until - monotonicNow(session.clock)
  if (leftMs > 0 && machine !== undefined) {
    const failure = await attempt(session, leftMs, (context) => powerOffOverSsh(session, machine, context))
    if (!(failure instanceof Problem)) return { name, outcome: 'stopped', mayRestart: mayRestart(state) }
    const isExpected = state.kind === 'host' && (wasStopped || machine.optional)
    if (isExpected && failure.code === 'ssh.unreachable') return { name, outcome: 'already-off' }
    failures.push(failure.what)
  }
  return { name, outcome: 'not-stopped', reason: failures.join('; ') || 'no time was left' }
}

/** False only for an existing host, or if Proxmox says that HA does not manage the VM. */
function mayRestart(state: PowerState): boolean {
  return state.kind === 'vm' ? state.power.isHaManaged : state.kind !== 'host'
}

function union<Item>(a: readonly Item[], b: readonly Item[]): Item[] {
  return [...new Set([...a, ...b])]
}
