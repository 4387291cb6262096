// The commands that move volumes, and delete what moves leave behind.
import { blueprint } from '../../src/blueprint/blueprint.ts'
import { resolveVersions } from '../../src/blueprint/versions.ts'
import { Problem } from '../../src/core/base/problem.ts'
import type { Plan } from '../../src/core/model/plan.ts'
import { createPlanContext } from '../../src/core/planner/create-context.ts'
import { type ClaimMove, planClaimMove } from '../../src/core/planner/moves/claim-move.ts'
import { IN_COMMAND } from '../../src/core/report/continuation.ts'
import type { BuiltSpec } from '../../src/core/spec/cluster-spec.ts'
import { claimPath } from '../../src/core/volumes/objects.ts'
import { systemClock } from '../clients/system-clock.ts'
import type { Leftover } from '../cluster/volumes/journal.ts'
import { deleteLeftover, listLeftovers } from '../cluster/volumes/move/leftovers.ts'
import { cordonedForMove, liftCordon } from '../cluster/volumes/move/pods.ts'
import { abandonMove } from '../cluster/volumes/move/rebind.ts'
import { readVolumeState } from '../cluster/volumes/state.ts'
import { workloadGate } from '../cluster/workload-gate.ts'
import type { RunnerConfig } from '../config.ts'
import type { ClusterLan, Lan } from '../lan/lan.ts'
import { lockOutJobs } from '../state/job-lock.ts'
import { fileKeystore } from '../state/keystore.ts'
import { repositoryWithCredentials } from '../state/stored-clusters.ts'
import { lockWriter } from '../state/writer-lock.ts'
import { runId, runLocally, type RunView } from './apply/local-run.ts'
import type { LanAccess } from './lan-access.ts'
import { assertNotDetached, withLan } from './lan-session.ts'
import { policyProblems, siteProblems } from './policy/policy.ts'

interface Request {
  readonly config: RunnerConfig
  readonly spec: BuiltSpec
  /** Read only after the prompt. */
  readonly signal: () => AbortSignal
}

interface MoveRequest extends Request, Omit<ClaimMove, 'interrupted'> {
  readonly ignoreUnhealthy: boolean
  confirm(plan: Plan): Promise<boolean>
  started(plan: Plan): RunView
}

/** @throws Problem `apply.busy`, `runner.denied`, or from {@link planClaimMove}. Nothing has changed then. */
export function moveClaim(request: MoveRequest): Promise<'unchanged' | 'declined' | 'succeeded' | 'stopped'> {
  const { config, spec, claim, to, ignoreUnhealthy } = request
  return withLockedCluster(request, async (lan, access) => {
    const facts = await access.gather(spec, lan)
    const resolved = resolveVersions(spec, facts)
    const interrupted = await cordonedForMove(await lan.kube())
    const plan = planClaimMove(createPlanContext(resolved, blueprint(resolved), facts), { claim, to, interrupted })
    const [denial] = policyProblems(plan, facts, undefined, config)
    if (denial !== undefined) throw denial
    if (plan.steps.length === 0) return 'unchanged'
    if (!(await request.confirm(plan))) return 'declined'
    const view = request.started(plan)
    const { outcome } = await runLocally({
      plan,
      job: runId(spec.name, systemClock.now()),
      gate: workloadGate({ facts, ignoreUnhealthy }),
      signal: request.signal(),
      surface: IN_COMMAND,
      lan,
      keys: fileKeystore(config.state),
      gather: () => access.gather(spec, lan),
      notes: () => [],
      onEvent: (event) => view.event(event),
    }).finally(() => view.end())
    // The executor skips the steps of an optional machine that goes offline, and calls that a success.
    const isDone = outcome.outcome === 'succeeded' && (await cordonedForMove(await lan.kube())) === undefined
    return isDone ? 'succeeded' : 'stopped'
  })
}

/**
 * Gives up an unfinished move, and lifts its cordon. It needs only the Kubernetes API.
 * @param name - The claim as `namespace/name`, or the PersistentVolume.
 */
export function cancelMove(request: Request, name: string): Promise<'unchanged' | 'cancelled'> {
  return withLockedCluster(request, async (lan) => {
    const kube = await lan.kube()
    const cordoned = await cordonedForMove(kube)
    const moving = (await readVolumeState(kube)).volumes.filter(({ movingTo }) => movingTo !== undefined)
    const volume = moving.find((one) => [one.name, one.claimRef && claimPath(one.claimRef)].includes(name))
    const context = { signal: request.signal(), progress: () => undefined }
    if (volume !== undefined) await abandonMove({ kube, clock: lan.clock, context }, volume.name)
    else if (cordoned !== undefined && moving.length === 0) await liftCordon(kube, cordoned)
    else return 'unchanged'
    return 'cancelled'
  })
}

/** Deletes the outdated copies of a volume. @returns those that were deleted, which is none if the user declined. */
export function cleanVolume(
  request: Request,
  volume: string,
  confirm: (leftovers: readonly Leftover[]) => Promise<boolean>,
): Promise<readonly Leftover[]> {
  return withLockedCluster(request, async (lan) => {
    const leftovers = (await listLeftovers(await lan.kube())).filter((one) => one.volume === volume)
    if (leftovers.length === 0)
      throw new Problem({
        code: 'volume.not-found',
        what: `no completed move has left a directory of "${volume}"`,
        remedy: `Use a volume that \`slipway volumes list ${lan.spec.name}\` shows with an outdated copy.`,
        retry: 'never',
      })
    if (!(await confirm(leftovers))) return []
    const context = { signal: request.signal(), progress: () => undefined }
    for (const leftover of leftovers) await deleteLeftover(lan, leftover, context)
    return leftovers
  })
}

async function withLockedCluster<T>(
  { config, spec }: Request,
  work: (lan: Lan, access: LanAccess<ClusterLan>) => Promise<T>,
): Promise<T> {
  const keys = fileKeystore(config.state)
  assertNotDetached(config, spec)
  const repository = repositoryWithCredentials(keys, spec)
  const [denial] = siteProblems(spec, undefined, config)
  if (denial !== undefined) throw denial
  using lock = lockWriter(keys, spec.name, systemClock.now())
  using _jobs = lockOutJobs(keys, spec.name)
  return await withLan(config, spec, { repository, fence: lock.fence }, work)
}
