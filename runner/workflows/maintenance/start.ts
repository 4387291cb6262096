import { instantAt } from '../../../src/core/base/instant.ts'
import { listNames } from '../../../src/core/base/name-list.ts'
import { Problem, type ProblemFields } from '../../../src/core/base/problem.ts'
import type { Machine } from '../../../src/core/spec/cluster-spec.ts'
import { monotonicNow } from '../../../src/ports/clock.ts'
import { pending, waitFor } from '../../clients/wait-for.ts'
import { lockOutChanges } from '../../state/change-lock.ts'
import { fileKeystore, type Keystore } from '../../state/keystore.ts'
import {
  forgetMaintenance,
  type MaintenanceRecord,
  readMaintenance,
  recordMaintenance,
  STEP_GRACE_MS,
} from '../../state/maintenance.ts'
import { assertNotDetached } from '../lan-session.ts'
import { siteProblems } from '../policy/policy.ts'
import { isOff, isOwnMachine, powerOffOverSsh, type PowerState, readPower } from './power.ts'
import {
  attempt,
  type MachineResult,
  type MaintenanceRequest,
  openCluster,
  type Session,
  shareOfTime,
} from './session.ts'
import { assertQuorumRemains, drainNodes } from './vacate.ts'

/** A run needs a moment to end after its steps were interrupted. */
const RUN_ENDS_WITHIN_MS = STEP_GRACE_MS + 15_000
/** Longer than an SSH dial, and than the Proxmox client's retries. */
const SURVEY_MS = 15_000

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
}

interface Surveyed {
  readonly machine: Machine
  readonly state: PowerState
  /** This process runs on it. */
  readonly isOwn: boolean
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
  const earlier = readMaintenance(keys, spec.name)
  const update = (change: (record: MaintenanceRecord) => Partial<MaintenanceRecord>): MaintenanceRecord => {
    const empty = { since: instantAt(clock.now()), starts: 0, stopped: [], wereOff: [], drained: [] }
    const record = readMaintenance(keys, spec.name) ?? empty
    recordMaintenance(keys, spec.name, { ...record, ...change(record) })
    return record
  }
  update(({ starts }) => ({ starts: starts + 1 }))
  try {
    using lock = await awaitOtherRuns(request, keys)
    const warnings = lock === undefined ? [stillRunning(spec.name)] : []
    await using lan = await openCluster(request, keys)
    const session = { ...request, keys, lan, deadline }

    const all = await survey(session)
    const selected = proxmoxNode === undefined ? all : onProxmoxNode(all, proxmoxNode)
    if (selected.length < all.length) {
      const recordDrained = (nodes: readonly string[]): void =>
        void update(({ drained }) => ({ drained: union(drained, nodes) }))
      warnings.push(...(await vacate(session, selected, all, recordDrained)))
    }
    const stopping = namesOf(selected.filter((one) => mustStop(one, request.hosts)))
    const before = update(({ stopped, wereOff }) => ({
      stopped: union(stopped, stopping),
      wereOff: union(wereOff, namesOf(all.filter(({ state }) => isOff(state)))).filter(
        (name) => !stopped.includes(name) && !stopping.includes(name),
      ),
    }))

    const stop = (role: Machine['role'], withinMs: number): Promise<readonly MachineResult<StopOutcome>[]> =>
      Promise.all(
        selected
          .filter(({ machine }) => machine.role === role)
          .map((one) => stopMachine(session, one, withinMs, before.stopped.includes(one.machine.name))),
      )
    const workers = await stop('worker', shareOfTime(session, 0.6))
    return { machines: [...workers, ...(await stop('control-plane', shareOfTime(session, 1)))], warnings }
  } catch (error) {
    const record = readMaintenance(keys, spec.name)
    const isUntouched = record?.starts === 1 && record.stopped.length + record.drained.length === 0
    if (earlier === undefined && isUntouched) forgetMaintenance(keys, spec.name)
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

function survey(session: Session): Promise<readonly Surveyed[]> {
  const withinMs = Math.min(SURVEY_MS, shareOfTime(session, 0.25))
  return Promise.all(
    session.lan.spec.machines.map(async (machine) => {
      const [state, isOwn] = await Promise.all([
        readPower(session, machine, withinMs),
        isOwnMachine(session, machine, withinMs),
      ])
      return { machine, state, isOwn }
    }),
  )
}

/**
 * A VM may have been migrated, so the spec says where it is only if Proxmox does not.
 * @throws Problem `maintenance.no-vms`
 */
function onProxmoxNode(all: readonly Surveyed[], node: string): readonly Surveyed[] {
  const nodeOf = ({ machine, state }: Surveyed): string | undefined => {
    if (state.kind === 'vm') return state.power.node
    return machine.kind === 'vm' ? machine.node : undefined
  }
  const selected = all.filter((one) => nodeOf(one) === node)
  if (selected.length > 0) return selected
  const nodes = [...new Set(all.flatMap((one) => nodeOf(one) ?? []))]
  throw new Problem({
    code: 'maintenance.no-vms',
    what: `the cluster has no VM on Proxmox node "${node}"`,
    remedy: nodes.length === 0 ? 'Leave out --proxmox-node.' : `Its VMs are on ${listNames(nodes)}.`,
    retry: 'never',
  })
}

/**
 * Checks quorum and drains, when the rest of the cluster keeps running.
 * @returns the failures that `force` went past.
 */
async function vacate(
  session: Session,
  selected: readonly Surveyed[],
  all: readonly Surveyed[],
  recordDrained: (nodes: readonly string[]) => void,
): Promise<readonly ProblemFields[]> {
  const warnings: ProblemFields[] = []
  const check = (result: unknown): void => {
    if (!(result instanceof Problem)) return
    if (!session.force) throw result
    warnings.push({ code: result.code, what: result.what, retry: result.retry })
  }
  // A machine that is left running still goes down with its Proxmox node.
  const leaving = namesOf(selected.filter(({ state }) => !isOff(state)))
  const off = namesOf(all.filter(({ state }) => isOff(state)))
  check(
    await attempt(session, shareOfTime(session, 0.2), (context) => assertQuorumRemains(session, leaving, off, context)),
  )
  const stopping = namesOf(selected.filter((one) => mustStop(one, false)))
  if (stopping.length === 0) return warnings
  const drained = await attempt(session, shareOfTime(session, 0.5), (context) =>
    drainNodes(session, stopping, recordDrained, context),
  )
  check(drained instanceof Problem ? notDrained(session.spec.name, drained) : drained)
  return warnings
}

function notDrained(cluster: string, cause: Problem): Problem {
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
): Promise<MachineResult<StopOutcome>> {
  const { machine, state, isOwn } = surveyed
  const { name } = machine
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
  if (leftMs > 0) {
    const failure = await attempt(session, leftMs, (context) => powerOffOverSsh(session, machine, context))
    if (!(failure instanceof Problem)) return { name, outcome: 'stopped' }
    const isExpected = state.kind === 'host' && (wasStopped || machine.optional)
    if (isExpected && failure.code === 'ssh.unreachable') return { name, outcome: 'already-off' }
    failures.push(failure.what)
  }
  return { name, outcome: 'not-stopped', reason: failures.join('; ') || 'no time was left' }
}

function namesOf(list: readonly Surveyed[]): readonly string[] {
  return list.map(({ machine }) => machine.name)
}

function union(a: readonly string[], b: readonly string[]): string[] {
  return [...new Set([...a, ...b])]
}
