import { planWithFacts, resolveVersions } from '../../../src/blueprint/versions.ts'
import type { Plan } from '../../../src/core/model/plan.ts'
import { Problem, type ProblemFields } from '../../../src/core/base/problem.ts'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import { systemClock } from '../../clients/system-clock.ts'
import { assertNoHeartbeat } from '../../cluster/heartbeat.ts'
import { startEpoch } from '../../cluster/volumes/state.ts'
import type { RunnerConfig } from '../../config.ts'
import type { BackupContents } from '../../lan/backup.ts'
import { recordAppliedSpec } from '../../state/applied-spec.ts'
import { clusterDirectory } from '../../state/file-keys.ts'
import { fileKeystore, type Keystore } from '../../state/keystore.ts'
import { restartRetention } from '../../state/retention-start.ts'
import { LOCAL_REPOSITORY } from '../../state/stored-clusters.ts'
import { lockWriter } from '../../state/writer-lock.ts'
import { withLan } from '../lan-session.ts'
import { openKube } from '../volumes.ts'
import { backupDenials, mirrorDenials } from '../../../src/core/policy/runner-denials.ts'
import { deniedProblem, siteProblems } from '../policy/policy.ts'
import { notRunning, type RunningCluster, takeKeysFromCluster } from './inspect-cluster.ts'
import { type ReachedMachine, reachMachines } from './reach-machines.ts'
import { backedUpFile, commitKeys, loginKeys, openStaging, stageBackup } from './recovered-keys.ts'

export interface RecoveryRequest {
  readonly config: RunnerConfig
  readonly spec: BuiltSpec
  readonly backup: BackupContents
  /** The repository as the app knows it. Absent without an app. */
  readonly repository: { readonly id: string; readonly fullName: string } | undefined
  /** The commit of the default branch that last changed the spec, if `spec` is what that branch has. */
  readonly specCommit: string | undefined
}

/** What a recovery has found, before it changes anything. */
export interface RecoveryProposal extends RunningCluster {
  readonly machines: readonly ReachedMachine[]
  /** The highest fence on the machines. A later run must use at least this one. */
  readonly fence: number
  /** The changes that the cluster still needs. Absent if there are `problems`. */
  readonly plan: Plan | undefined
  /** What would stop the next run. */
  readonly problems: readonly ProblemFields[]
}

export interface RecoveryHooks {
  confirm(proposal: RecoveryProposal): Promise<boolean>
  /** Makes the app drop its approvals. It runs before this machine gets the keys with which it could act on them. */
  handOver(proposal: RecoveryProposal): Promise<void>
}

/**
 * Makes this machine the one that manages a running cluster. The backup only supplies the way in; the keys come from the
 * cluster. No host is changed, and a run that is interrupted can be repeated.
 * @returns `undefined` if the user declined.
 * @throws Problem `runner.denied`, `recover.login-refused`, `recover.not-running`, `recover.other-cluster`,
 * `recover.still-running`
 */
export async function recoverCluster(
  request: RecoveryRequest,
  hooks: RecoveryHooks,
): Promise<RecoveryProposal | undefined> {
  const { config, spec, backup } = request
  const [denied] = siteProblems(spec, request.repository?.fullName, config)
  if (denied !== undefined) throw denied
  const keys = fileKeystore(config.state)
  const repository = request.repository?.id ?? LOCAL_REPOSITORY
  const directory = clusterDirectory(repository, spec.name)
  using lock = lockWriter(keys, spec.name, systemClock.now())
  using staging = openStaging(keys)

  const proposal = await inspect(request, repository, { keys, staging })
  if (!(await hooks.confirm(proposal))) return undefined

  await hooks.handOver(proposal)
  lock.raiseFence(proposal.fence)
  restartRetention(keys, repository, spec.name, systemClock.now())
  await commitKeys(keys, staging, directory, spec)
  const isApplied = proposal.plan?.steps.length === 0 && proposal.plan.unreachableHosts === undefined
  if (isApplied) recordAppliedSpec(keys, repository, resolveVersions(spec, proposal.facts))
  // Scheduled backups and rotations use the spec of the last applied commit, and no older commit may be applied.
  const file = `${directory}/applied-commit`
  const commit =
    (isApplied ? request.specCommit : undefined) ?? keys.read(file) ?? backedUpFile(backup, 'applied-commit')
  if (commit !== undefined && /^[0-9a-f]{40,64}$/.test(commit.trim())) keys.write(file, `${commit.trim()}\n`)
  if (proposal.facts.kubernetes?.volumes !== undefined) {
    await using kube = await openKube({ config, keys, clock: systemClock }, { repository, cluster: spec.name })
    await startEpoch(kube)
  }
  return proposal
}

async function inspect(
  { config, spec, backup }: RecoveryRequest,
  repository: string,
  stores: { readonly keys: Keystore; readonly staging: Keystore },
): Promise<RecoveryProposal> {
  const staged = { ...config, state: stores.staging.directory }
  for (const key of loginKeys(stores.keys, spec.name, backup)) {
    stageBackup(stores, clusterDirectory(repository, spec.name), spec, backup, key)
    const proposal = await withLan(staged, spec, { fence: 0, repository }, async (lan) => {
      const machines = await reachMachines(lan)
      const controlPlanes = machines.filter(({ name }) =>
        spec.machines.some((machine) => machine.name === name && machine.role === 'control-plane'),
      )
      const failed = controlPlanes.filter((machine) => machine.state !== 'reached')
      if (failed.length === controlPlanes.length) {
        if (failed.some(({ state }) => state === 'refused')) return undefined
        throw notRunning(spec.name, failed.map(({ why }) => why).join('; '))
      }
      const cluster = await takeKeysFromCluster(lan, backup)
      await assertNoHeartbeat(await lan.kube(), lan.clock, spec.name)
      const { plan, problems } = planWithFacts(spec, cluster.facts)
      const denied = [...backupDenials(spec, config), ...mirrorDenials(spec, config)].map((one) =>
        deniedProblem([one], config).toJSON(),
      )
      const fence = Math.max(...machines.map((machine) => (machine.state === 'reached' ? machine.fence : 0)))
      return { ...cluster, machines, fence, plan, problems: [...problems, ...denied] }
    })
    if (proposal !== undefined) return proposal
  }
  throw new Problem({
    code: 'recover.login-refused',
    what: `no control plane of ${spec.name} accepts the SSH key that this recovery can use`,
    remedy: `Pass a backup that the lost runner took. If ${config.state} already manages other clusters, its own key is kept: use another \`state\` directory, or add that key, which \`slipway doctor\` prints, to the machines.`,
    retry: 'never',
  })
}
