import { blueprint } from '../../src/blueprint/blueprint.ts'
import { resolveVersions } from '../../src/blueprint/versions.ts'
import { Problem, type ProblemFields } from '../../src/core/base/problem.ts'
import type { Plan } from '../../src/core/model/plan.ts'
import { conditionOf } from '../../src/core/model/conditions.ts'
import { hasRole } from '../../src/core/model/step.ts'
import { planReboot } from '../../src/core/planner/reboot.ts'
import { IN_COMMAND } from '../../src/core/report/continuation.ts'
import type { BuiltSpec } from '../../src/core/spec/cluster-spec.ts'
import { systemClock } from '../clients/system-clock.ts'
import { cordonedBy } from '../cluster/node-mark.ts'
import { workloadGate } from '../cluster/workload-gate.ts'
import type { RunnerConfig } from '../config.ts'
import { probeHost } from '../host/probe-host.ts'
import type { Lan } from '../lan/lan.ts'
import { emergencyStop } from '../state/emergency-stop.ts'
import { lockOutJobs } from '../state/job-lock.ts'
import { fileKeystore } from '../state/keystore.ts'
import { readMaintenance, recordMaintenance } from '../state/maintenance.ts'
import { repositoryWithCredentials } from '../state/stored-clusters.ts'
import { lockWriter } from '../state/writer-lock.ts'
import { runId, runLocally, type RunView } from './apply/local-run.ts'
import { assertNotDetached, withLan } from './lan-session.ts'
import { policyProblems, siteProblems } from './policy/policy.ts'

export interface RebootRequest {
  readonly config: RunnerConfig
  readonly spec: BuiltSpec
  readonly machine: string
  readonly dryRun: boolean
  /** Go on without the workloads that the last stop named. */
  readonly ignoreUnhealthy: boolean
  readonly signal: AbortSignal
}

/** How a reboot informs and asks the user. */
export interface RebootUi {
  planned(plan: Plan): void
  confirm(): Promise<boolean>
  started(plan: Plan): RunView
}

/** The node as it was last observed. A field is `undefined` if the host or the API did not respond. */
interface NodeState {
  readonly rebooted: boolean | undefined
  readonly cordonedBy: ReturnType<typeof cordonedBy> | undefined
  /** The node is Ready, and its host is neither about to go down nor in the middle of an installation. */
  readonly canTakePods: boolean
}

export type RebootResult =
  | { readonly outcome: 'denied'; readonly problems: readonly ProblemFields[] }
  | { readonly outcome: 'planned' | 'declined' }
  | ({ readonly outcome: 'succeeded' | 'stopped'; readonly job: string } & Omit<NodeState, 'canTakePods'>)

/**
 * Drains, reboots and uncordons one node. If the run stops early, the node is uncordoned where that is safe.
 * @throws Problem `apply.busy`, `reboot.unsafe`, `reboot.runner-host`, or from SSH. Nothing has changed then.
 */
export async function rebootNode(request: RebootRequest, ui: RebootUi): Promise<RebootResult> {
  const { config, spec, machine, dryRun, ignoreUnhealthy } = request
  const keys = fileKeystore(config.state)
  assertNotDetached(config, spec)
  const repository = repositoryWithCredentials(keys, spec)
  const forbidden = siteProblems(spec, undefined, config)
  if (forbidden.length > 0) return denied(forbidden)
  using lock = dryRun ? undefined : lockWriter(keys, spec.name, systemClock.now())
  using _jobs = dryRun ? undefined : lockOutJobs(keys, spec.name)
  return await withLan(config, spec, { repository, fence: lock?.fence ?? 0 }, async (lan, access) => {
    const probe = await probeHost(machine, lan)
    const facts = await access.gather(spec, lan)
    const resolved = resolveVersions(spec, facts)
    const plan = planReboot({ spec: resolved, blueprint: blueprint(resolved), facts }, machine, probe)
    ui.planned(plan)
    const refused = policyProblems(plan, facts, undefined, config)
    if (refused.length > 0) return denied(refused)
    if (dryRun) return { outcome: 'planned' }
    if (!(await ui.confirm())) return { outcome: 'declined' }

    const job = runId(spec.name, systemClock.now())
    const run = async (part: Pick<Parameters<typeof runLocally>[0], 'plan' | 'job' | 'gate' | 'signal'>) => {
      const view = ui.started(part.plan)
      const { outcome } = await runLocally({
        ...part,
        surface: IN_COMMAND,
        lan,
        keys,
        gather: () => access.gather(spec, lan),
        notes: () => [],
        onEvent: (event) => view.event(event),
      }).finally(() => view.end())
      return outcome.outcome
    }
    const outcome = await run({ plan, job, gate: workloadGate({ facts, ignoreUnhealthy }), signal: request.signal })
    let state = await observeNode(machine, probe.bootId, lan)
    // The executor skips the steps of an optional machine that does not come back, and calls that a success.
    const isDone = outcome === 'succeeded' && state.rebooted === true && state.cordonedBy !== 'slipway'
    const maintenance = readMaintenance(keys, spec.name)
    if (maintenance !== undefined) {
      // No step may start any more, so `maintenance end` takes the cordon over. It leaves a user's cordon alone.
      const drained = [...new Set([...maintenance.drained, machine])]
      if (state.cordonedBy !== null) recordMaintenance(keys, spec.name, { ...maintenance, drained })
    } else if (state.cordonedBy === 'slipway' && state.canTakePods && emergencyStop(keys) === undefined) {
      const steps = plan.steps
        .filter(({ step }) => hasRole(step.kind, 'uncordon'))
        .map((one) => ({ ...one, after: [] }))
      // This must also run after the first Ctrl-C.
      await run({ plan: { ...plan, steps }, job: `${job}-uncordon`, signal: new AbortController().signal })
      state = await observeNode(machine, probe.bootId, lan)
    }
    return { outcome: isDone ? 'succeeded' : 'stopped', job, rebooted: state.rebooted, cordonedBy: state.cordonedBy }
  })
}

function denied(problems: readonly Problem[]): RebootResult {
  return { outcome: 'denied', problems: problems.map((problem) => problem.toJSON()) }
}

async function observeNode(name: string, bootId: string, lan: Lan): Promise<NodeState> {
  // The host comes first: once it has booted, nothing that this run started can take the node down again.
  const host = await probeHost(name, lan).catch(unknownAfterProblem)
  const node = await (await lan.kube()).get({ apiVersion: 'v1', kind: 'Node', name }).catch(unknownAfterProblem)
  return {
    rebooted: host && host.bootId !== bootId,
    cordonedBy: node && cordonedBy(node),
    canTakePods: host?.isSettled === true && conditionOf(node, 'Ready')?.status === 'True',
  }
}

function unknownAfterProblem(error: unknown): undefined {
  if (error instanceof Problem) return undefined
  throw error
}
