import { tryJson } from '../../src/core/base/json.ts'
import { listNames } from '../../src/core/base/name-list.ts'
import { Problem } from '../../src/core/base/problem.ts'
import { getOwn } from '../../src/core/base/records.ts'
import {
  Baseline,
  boundToNode,
  type ClusterWorkloads,
  NO_BASELINE,
  nodeKey,
  regressions,
  withHealthy,
  without,
} from '../../src/core/health/baseline.ts'
import { movedClaims, movedRegressions, unservedClaims, withMovedClaim } from '../../src/core/health/moved-claims.ts'
import { describeFault } from '../../src/core/health/nodes.ts'
import type { Facts, NodeFacts } from '../../src/core/model/facts.ts'
import { WORKLOADS_UNHEALTHY } from '../../src/core/model/job.ts'
import type { Fault } from '../../src/core/model/rollout.ts'
import { hasRole, type PlannedStep } from '../../src/core/model/step.ts'
import { pending, waitFor } from '../clients/wait-for.ts'
import type { Gate, GateContext } from '../executor/gate.ts'
import { kubeletAlive } from '../host/kubelet-alive.ts'
import { type ClusterLan, hasMachines, type Lan } from '../lan/lan.ts'
import { readRecord, writeRecord } from './gitops/record.ts'
import { DRAINED_ANNOTATION } from './node-mark.ts'
import { readAllWorkloads } from './read-all-workloads.ts'

/** The baseline is stored in the cluster, so that the runner and a terminal resume each other's runs. */
const RECORD_KEY = 'workloads.baseline'
/** Each poll lists every pod. */
const POLL_INTERVAL_MS = 5_000
const MAX_NAMED_IN_PROGRESS = 4

export interface GateOptions {
  /** Gathered before the run. */
  readonly facts: Facts
  /** The user goes on without the objects that the last stop named. */
  readonly ignoreUnhealthy: boolean
}

/**
 * Keeps a rolling change from spreading a fault. It records the healthy workloads before a node is disrupted, and requires
 * them when the node is back and before the next one. Workers that are changed together count as one node.
 *
 * It is no step of the plan, so plans keep their digests and `allow.steps` needs no new entry.
 */
export function workloadGate({ facts, ignoreUnhealthy }: GateOptions): Gate<ClusterLan> {
  // Without the API nothing can be observed, and the plan may be what repairs it.
  const nodes = facts.kubernetes?.nodes ?? {}
  const change = new RollingChange(ignoreUnhealthy)
  return {
    async before(planned, lan, context) {
      const { machine = '' } = planned
      const node = getOwn(nodes, machine)
      if (node !== undefined && hasRole(planned.step.kind, 'remove') && hasMachines(lan))
        await change.awaitMoved(machine, lan, context)
      // A node that is down runs no pod, and its repair or removal must not wait for any.
      if (node?.ready === true && disrupts(planned) && hasMachines(lan)) await change.begin(planned, node, lan, context)
    },
    async after(planned, lan, context) {
      const { machine = '', step, impact } = planned
      if (getOwn(nodes, machine) === undefined || !hasMachines(lan)) return
      if (step.kind === 'move-volume') change.pause(machine)
      if (impact === 'restart' || hasRole(step.kind, 'uncordon', 'remove')) await change.end(planned, lan, context)
    },
    skip: (machine) => change.skip(machine),
  }
}

/** A new taint or GPU layout moves pods on purpose. */
function disrupts({ step, impact }: PlannedStep): boolean {
  return ['restart', 'drain', 'reboot'].includes(impact) && step.kind !== 'label-node' && step.kind !== 'await-mig'
}

class RollingChange {
  readonly #ignoreUnhealthy: boolean
  /** The machines that this run is changing. `restart` ends with its step, `maintenance` with an uncordon or removal. */
  readonly #changing = new Map<string, 'restart' | 'maintenance'>()
  /** Stored only while a node is being changed or a stop is unresolved, so that no later run finds an outdated one. */
  #baseline = NO_BASELINE
  #isLoaded = false
  #saved: Promise<void> = Promise.resolve()

  constructor(ignoreUnhealthy: boolean) {
    this.#ignoreUnhealthy = ignoreUnhealthy
  }

  async begin(planned: PlannedStep, node: NodeFacts, lan: Lan, context: GateContext): Promise<void> {
    const { machine = '', step, impact } = planned
    if (this.#changing.has(machine)) return
    await this.#load(lan)
    // An interrupted change of this node must be able to finish, and a bad one to be reverted.
    const isResumed = this.#baseline.nodes.includes(machine)
    const observed = isResumed ? await readAllWorkloads(lan) : await this.#awaitHealthy(lan, context)
    const claims = (node.volumes ?? []).flatMap(({ claim }) => claim ?? [])
    const isLeaving = !lan.spec.machines.some(({ name }) => name === machine)
    const pods = step.kind === 'move-volume' ? await (await lan.kube()).list('v1', 'Pod') : []
    const healthy = withHealthy(this.#baseline, observed)
    // The moves come first, so a volume that still has a pod on the node at its drain is lost with it.
    const baseline =
      step.kind === 'move-volume'
        ? withMovedClaim(healthy, step.claim ?? '', pods)
        : without(healthy, isLeaving ? boundToNode(observed, machine, claims) : [])
    this.#baseline = { ...baseline, nodes: [...new Set([...baseline.nodes, machine])] }
    this.#changing.set(machine, impact === 'restart' ? 'restart' : 'maintenance')
    try {
      await this.#save(lan)
    } catch (error) {
      this.#changing.delete(machine)
      throw error
    }
  }

  async end({ machine = '', step, impact }: PlannedStep, lan: Lan, context: GateContext): Promise<void> {
    if (impact === 'restart' && this.#changing.get(machine) === 'maintenance') return
    this.#changing.delete(machine)
    await this.#load(lan)
    if (!this.#baseline.nodes.includes(machine) || this.#changing.size > 0) return
    if (hasRole(step.kind, 'remove')) {
      // A stop could not bring the node back. The next node still waits for the workloads.
      this.#baseline = without(this.#baseline, [nodeKey(machine)])
    } else {
      if (await this.#isAnyDrained(lan)) return
      await this.#awaitHealthy(lan, context)
    }
    if (this.#changing.size === 0 && this.#baseline.nodes.length === 0) await this.#save(lan, null)
  }

  /** Makes the machine's next step add to the baseline. It waits for nothing, because a pod may need further moves. */
  pause(machine: string): void {
    this.#changing.delete(machine)
  }

  /**
   * Waits for the users of the moved volumes, whose former directories are about to go with their node. This comes after
   * the drain, which also lets a new machine through the leaving one's firewall.
   * @throws Problem `kube.workloads-unhealthy`
   */
  async awaitMoved(machine: string, lan: Lan, context: GateContext): Promise<void> {
    await this.#load(lan)
    if (!this.#baseline.nodes.includes(machine) || movedClaims(this.#baseline).length === 0) return
    let faults: readonly Fault[] = []
    await waitFor(lan.clock, waitOptions(lan, context), async () => {
      faults = [...(await this.#unserved(lan)), ...movedRegressions(this.#baseline, await readAllWorkloads(lan))]
      return faults.length === 0 ? undefined : waitingFor(faults)
    })
    if (faults.length > 0) return await this.#stop(faults, lan)
    this.#baseline = without(this.#baseline, movedClaims(this.#baseline))
  }

  skip(machine: string): void {
    this.#changing.delete(machine)
    this.#baseline = without(this.#baseline, [nodeKey(machine)])
  }

  /** Pods that belong on a drained node cannot return before its uncordon, which checks them. */
  async #isAnyDrained(lan: Lan): Promise<boolean> {
    const nodes = await (await lan.kube()).list('v1', 'Node')
    return nodes.some(
      ({ metadata: { name, annotations } }) =>
        this.#baseline.nodes.includes(name) && annotations?.[DRAINED_ANNOTATION] !== undefined,
    )
  }

  /**
   * Waits for the baseline, unless another machine of the same batch has started meanwhile.
   * @throws Problem `kube.workloads-unhealthy`
   */
  async #awaitHealthy(lan: Lan, context: GateContext): Promise<ClusterWorkloads> {
    const alive = new Set<string>()
    let faults: readonly Fault[] = []
    const healthy = await waitFor(lan.clock, waitOptions(lan, context), async () => {
      // The kubelets come first: until they report, the status of their pods is from before the change.
      const silent = this.#changing.size > 0 ? [] : await silentNodes(this.#baseline.nodes, alive, lan, context)
      const observed = await readAllWorkloads(lan)
      const unserved = await this.#unserved(lan)
      if (this.#changing.size > 0) return observed
      const isFirstFault = faults.length === 0
      faults = [...silent, ...unserved, ...regressions(this.#baseline, observed)]
      if (faults.length === 0) {
        this.#baseline = { ...this.#baseline, nodes: [], reported: [] }
        return observed
      }
      if (isFirstFault) await this.#save(lan)
      return waitingFor(faults)
    })
    return healthy ?? (await this.#stop(faults, lan))
  }

  async #unserved(lan: Lan): Promise<readonly Fault[]> {
    if (movedClaims(this.#baseline).length === 0) return []
    const kube = await lan.kube()
    const [claims, pods] = [await kube.list('v1', 'PersistentVolumeClaim'), await kube.list('v1', 'Pod')]
    return unservedClaims(this.#baseline, claims, pods)
  }

  async #stop(faults: readonly Fault[], lan: Lan): Promise<never> {
    this.#baseline = { ...this.#baseline, reported: faults.map(({ object }) => object) }
    await this.#save(lan)
    throw unhealthyProblem(faults, this.#baseline.nodes, lan.spec.upgrades.drainTimeoutSeconds)
  }

  async #load(lan: Lan): Promise<void> {
    if (this.#isLoaded) return
    const stored = await readBaseline(lan)
    // A parallel step may have been faster.
    if (this.#isLoaded) return
    this.#isLoaded = true
    this.#baseline = this.#ignoreUnhealthy ? without(stored, stored.reported) : stored
  }

  /** Writes in the order of the calls. The caller of a failed write gets its error. */
  #save(lan: Lan, baseline: Baseline | null = this.#baseline): Promise<void> {
    const write = async (): Promise<void> =>
      writeRecord(await lan.kube(), { [RECORD_KEY]: baseline && JSON.stringify(baseline) })
    this.#saved = this.#saved.then(write, write)
    return this.#saved
  }
}

function waitOptions({ spec }: Lan, context: GateContext): Parameters<typeof waitFor<unknown, undefined>>[1] {
  const withinMs = spec.upgrades.drainTimeoutSeconds * 1_000
  return { ...context, withinMs, intervalMs: POLL_INTERVAL_MS, orElse: () => undefined }
}

function waitingFor(faults: readonly Fault[]): ReturnType<typeof pending> {
  return pending(`waiting for ${listNames(faults.map(describeFault), MAX_NAMED_IN_PROGRESS)}`)
}

/** @throws Problem `kube.invalid-baseline` */
async function readBaseline(lan: Lan): Promise<Baseline> {
  const stored = (await readRecord(await lan.kube())).get(RECORD_KEY)
  const baseline = stored === undefined ? NO_BASELINE : Baseline.safeParse(tryJson(stored)).data
  if (baseline !== undefined) return baseline
  throw new Problem({
    code: 'kube.invalid-baseline',
    what: `the key ${RECORD_KEY} of the ConfigMap slipway-system/slipway is invalid`,
    remedy: 'Check that your workloads are healthy, and delete that key.',
    next: 'apply',
    retry: 'later',
  })
}

/**
 * The changed nodes whose kubelet does not renew its Lease. An optional machine may go offline at any time.
 * @param alive - The nodes that were seen to renew it, which are not watched again.
 */
async function silentNodes(
  changed: readonly string[],
  alive: Set<string>,
  lan: Lan,
  { signal }: GateContext,
): Promise<readonly Fault[]> {
  const required = lan.spec.machines.filter(({ name, optional }) => changed.includes(name) && !optional)
  const watches = required.map(async ({ name }) => {
    if (alive.has(name) || (await kubeletAlive(name, lan, { signal }))) alive.add(name)
    return alive.has(name) ? [] : [{ object: nodeKey(name), reason: 'KubeletNotReporting' }]
  })
  return (await Promise.all(watches)).flat()
}

function unhealthyProblem(faults: readonly Fault[], changed: readonly string[], seconds: number): Problem {
  const change = changed.length === 0 ? 'the previous node' : listNames(changed)
  return new Problem({
    code: WORKLOADS_UNHEALTHY,
    what: `these were healthy before the change of ${change}, and did not recover within ${seconds} s: ${listNames(faults.map(describeFault))}`,
    remedy: 'No further node is changed. Find the cause with `kubectl describe`, and fix it.',
    next: 'apply-or-ignore',
    retry: 'later',
  })
}
