import { listNames } from '../../../src/core/base/name-list.ts'
import { messageOf, Problem, type ProblemFields } from '../../../src/core/base/problem.ts'
import { conditionOf } from '../../../src/core/model/conditions.ts'
import type { Machine } from '../../../src/core/spec/cluster-spec.ts'
import { monotonicNow } from '../../../src/ports/clock.ts'
import { pending, waitFor } from '../../clients/wait-for.ts'
import { uncordon } from '../../cluster/uncordon-node.ts'
import type { ActionContext } from '../../executor/action.ts'
import { leaseRenewTime } from '../../host/kubelet-alive.ts'
import { targetOf } from '../../host/ssh-target.ts'
import type { StrayVm } from '../../lan/provider.ts'
import { lockOutChanges } from '../../state/change-lock.ts'
import { fileKeystore, type Keystore } from '../../state/keystore.ts'
import { forgetMaintenance, type MaintenanceRecord, readMaintenance } from '../../state/maintenance.ts'
import { hasCredentials, repositoryOfCluster } from '../../state/stored-clusters.ts'
import { siteProblems } from '../policy/policy.ts'
import { isOff, readPower, vmState } from './power.ts'
import {
  attempt,
  type MachineResult,
  type MaintenanceRequest,
  openCluster,
  type Session,
  shareOfTime,
} from './session.ts'
import { locate } from './survey.ts'

const POLL_INTERVAL_MS = 3_000
/** How often to look for a new `maintenance start`. */
const WATCH_INTERVAL_MS = 500

/** `not-started`: Slipway could not start it, or has no way to. It may be running nevertheless. */
export type StartOutcome = 'started' | 'running' | 'left-off' | 'not-started'

export interface EndResult {
  readonly machines: readonly MachineResult<StartOutcome>[]
  /** Why the cluster is not known to be healthy. */
  readonly problem?: ProblemFields | undefined
  readonly isPaused: boolean
}

/**
 * Starts the control planes, then the workers, and ends the pause once the API, etcd and the nodes are healthy.
 * @returns `undefined` if the cluster is not in maintenance.
 * @throws Problem `maintenance.busy`
 */
export async function endMaintenance(request: MaintenanceRequest): Promise<EndResult | undefined> {
  const { config, spec, clock } = request
  const deadline = monotonicNow(clock) + request.timeoutMs
  const keys = fileKeystore(config.state)
  const record = readMaintenance(keys, spec.name)
  if (record === undefined) return undefined
  const [denied] = siteProblems(spec, undefined, config)
  if (denied !== undefined) throw denied
  using lock = lockOutChanges(keys, spec.name)
  if (lock === undefined) throw busy(`\`slipway maintenance start\` or another run is still changing ${spec.name}`)
  using newStart = watchForStart(keys, spec.name, record)
  const signal = AbortSignal.any([request.signal, newStart.signal])
  await using lan = await openCluster(request, keys)
  const session = { ...request, keys, lan, deadline, signal }

  const start = (role: Machine['role']): Promise<readonly MachineResult<StartOutcome>[]> => {
    const withinMs = shareOfTime(session, 0.4)
    const machines = lan.spec.machines.filter((machine) => machine.role === role)
    return Promise.all(machines.map((machine) => startMachine(session, machine, record, withinMs)))
  }
  // A stray may be an etcd member, without which there is no quorum.
  const controlPlanes = (await Promise.all([start('control-plane'), startStrays(session, record)])).flat()
  // Only a job can finish creating the cluster, and the pause holds that job back.
  const isCreated = hasCredentials(keys, repositoryOfCluster(keys, spec), spec.name)
  // Workers start even without the API, which the last wait then reports.
  if (isCreated)
    await attempt(session, shareOfTime(session, 0.4), (context) =>
      awaitNoFaults(session, context, () => apiFaults(session)),
    )
  const machines = [...controlPlanes, ...(await start('worker'))]
  const off = [
    ...machines.filter(({ outcome }) => outcome === 'left-off').map(({ name }) => name),
    ...record.wereOff.filter((stray) => !machines.some(({ name }) => name === stray)),
  ]
  const failure = await attempt(session, shareOfTime(session, 1), async (context) => {
    await awaitHealthy(session, off, context)
    for (const node of record.drained) await uncordon(await lan.kube(), node)
  })

  newStart.check()
  signal.throwIfAborted()
  const staysPaused = isCreated && !request.force
  const problem = failure instanceof Problem ? unhealthy(spec.name, failure, !staysPaused) : undefined
  const isPaused = problem !== undefined && staysPaused
  if (!isPaused) forgetMaintenance(keys, spec.name)
  return { machines, problem, isPaused }
}

/** The power can fail again while the cluster starts. The new shutdown then goes first. */
function watchForStart(
  keys: Keystore,
  cluster: string,
  { starts }: MaintenanceRecord,
): Disposable & { readonly signal: AbortSignal; check(): void } {
  const controller = new AbortController()
  const check = (): void => {
    try {
      if (readMaintenance(keys, cluster)?.starts !== starts)
        controller.abort(busy(`\`slipway maintenance start\` is stopping ${cluster} again`))
    } catch (error) {
      controller.abort(error)
    }
  }
  const timer = setInterval(check, WATCH_INTERVAL_MS)
  return { signal: controller.signal, check, [Symbol.dispose]: () => clearInterval(timer) }
}

function busy(what: string): Problem {
  return new Problem({ code: 'maintenance.busy', what, remedy: 'Run this again when it has finished.', retry: 'later' })
}

/** Keeps trying, because after a power cut Proxmox may still be booting, or waiting for its own quorum. */
async function startMachine(
  session: Session,
  machine: Machine,
  { stopped, wereOff }: MaintenanceRecord,
  withinMs: number,
): Promise<MachineResult<StartOutcome>> {
  const { name } = machine
  const notStarted = (reason: string): MachineResult<StartOutcome> => ({ name, outcome: 'not-started', reason })
  const result = await attempt(session, withinMs, (context) =>
    waitFor(session.clock, { ...context, intervalMs: POLL_INTERVAL_MS, orElse: notStarted }, async () => {
      const state = await readPower(session, machine, Math.max(0, context.deadline - monotonicNow(session.clock)))
      if (state.kind === 'host') return startedByUser(session, machine)
      if (state.kind === 'off-limits') return notStarted(state.reason)
      if (state.kind === 'vm' && !isOff(state)) return { name, outcome: 'running' } as const
      if (wereOff.includes(name)) return { name, outcome: 'left-off', reason: 'it was off before' } as const
      if (state.kind === 'unknown') return stopped.includes(name) ? pending(state.reason) : notStarted(state.reason)
      if (!stopped.includes(name)) return notStarted('it is off, but maintenance did not stop it')
      context.progress(`starting ${name}`)
      return state.power.start(context).then(
        () => ({ name, outcome: 'started' }) as const,
        (error: unknown) => pending(messageOf(error)),
      )
    }),
  )
  return result instanceof Problem ? notStarted(result.what) : result
}

/** Starts the VMs that `maintenance start` stopped although the spec does not list them. */
async function startStrays(
  session: Session,
  { strays: ids = [] }: MaintenanceRecord,
): Promise<readonly MachineResult<StartOutcome>[]> {
  if (ids.length === 0) return []
  const results = new Map<number, MachineResult<StartOutcome>>()
  const failure = await attempt(session, shareOfTime(session, 0.4), (context) =>
    awaitNoFaults(session, context, async () => {
      const faults: string[] = []
      for (const placement of await locate(session, Math.max(0, context.deadline - monotonicNow(session.clock)))) {
        if (placement instanceof Problem) faults.push(placement.what)
        else {
          for (const [vmid, node] of placement.unread)
            if (ids.includes(vmid)) faults.push(`Proxmox cannot read VM ${vmid} on ${node}`)
          for (const stray of placement.strays.filter(({ vmid }) => ids.includes(vmid) && !results.has(vmid)))
            results.set(stray.vmid, await startStray(session, stray, context))
        }
      }
      return faults
    }),
  )
  // Without a failure, a VM that was not found has been deleted since.
  const missed = (vmid: number): MachineResult<StartOutcome>[] =>
    failure instanceof Problem
      ? [{ name: `VM ${vmid}`, outcome: 'not-started', reason: failure.what, code: 'maintenance.placement-unknown' }]
      : []
  return ids.flatMap((vmid) => results.get(vmid) ?? missed(vmid))
}

async function startStray(
  session: Session,
  { name, vmid, power }: StrayVm,
  context: ActionContext,
): Promise<MachineResult<StartOutcome>> {
  const state = vmState(session, vmid, power)
  if (state.kind === 'off-limits') return { name, outcome: 'not-started', reason: state.reason }
  if (power.isRunning) return { name, outcome: 'running' }
  context.progress(`starting ${name}`)
  await power.start(context)
  return { name, outcome: 'started' }
}

async function startedByUser({ lan, progress }: Session, machine: Machine): Promise<MachineResult<StartOutcome>> {
  const { name } = machine
  const { address, port } = targetOf(machine, lan)
  if (await lan.remote.isAddressInUse(address, port)) return { name, outcome: 'running' }
  if (machine.optional) return { name, outcome: 'left-off', reason: 'it is optional' }
  progress(`power on ${name} yourself`)
  return { name, outcome: 'not-started', reason: 'Slipway cannot power on an existing host' }
}

/**
 * Waits until every node is Ready and etcd is healthy. The Ready condition may date from before the shutdown, so it counts
 * only once the kubelet was seen to renew its Lease.
 * @param off - The machines that stay off.
 */
async function awaitHealthy(session: Session, off: readonly string[], context: ActionContext): Promise<void> {
  const { lan } = session
  const kube = await lan.kube()
  const expected = lan.spec.machines.filter(({ name, optional }) => !off.includes(name) && !optional)
  const firstRenewals = new Map<string, unknown>()
  const isAlive = async (name: string): Promise<boolean> => {
    const renewal = await leaseRenewTime(name, kube)
    if (!firstRenewals.has(name)) firstRenewals.set(name, renewal)
    return renewal !== firstRenewals.get(name)
  }
  await awaitNoFaults(session, context, async () => {
    const alive = await Promise.all(expected.map(({ name }) => isAlive(name)))
    const nodes = new Map((await kube.list('v1', 'Node')).map((node) => [node.metadata.name, node]))
    // A machine without a Node is one that an interrupted job has yet to join.
    const waiting = expected
      .map(({ name }) => name)
      .filter((name, at) => nodes.has(name) && !(alive[at] && conditionOf(nodes.get(name), 'Ready')?.status === 'True'))
    if (waiting.length > 0) return [`${listNames(waiting)} ${waiting.length === 1 ? 'is' : 'are'} not Ready`]
    const unjoined = lan.spec.machines.map(({ name }) => name).filter((name) => !nodes.has(name))
    return lan.distribution.etcd.faultsWithout([...off, ...unjoined], lan, context)
  })
}

async function apiFaults({ lan }: Session): Promise<readonly string[]> {
  await (await lan.kube()).list('v1', 'Node')
  return []
}

/** An error counts as a fault, because a cluster that is starting fails in many ways. */
async function awaitNoFaults(
  { clock }: Session,
  context: ActionContext,
  faults: () => Promise<readonly string[]>,
): Promise<void> {
  await waitFor(clock, { ...context, intervalMs: POLL_INTERVAL_MS }, async () => {
    const what = (await faults().catch((error: unknown) => [messageOf(error)])).join(', ')
    return what === '' ? undefined : pending(`waiting: ${what}`, { code: 'maintenance.unhealthy', what })
  })
}

function unhealthy(cluster: string, cause: Problem, hasEnded: boolean): ProblemFields {
  return {
    code: 'maintenance.unhealthy',
    what: `${cluster} is not healthy: ${cause.what}`,
    remedy: hasEnded
      ? `Find the cause with \`slipway doctor ${cluster}\`. Drained nodes stay cordoned until the next run.`
      : 'Fix the cause and run this again. If the repair needs a job or a restore, end the pause with --force.',
    retry: 'later',
  }
}
