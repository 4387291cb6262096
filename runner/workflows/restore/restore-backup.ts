import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { withBackupVersion } from '../../../src/core/derived/running-versions.ts'
import type { Facts } from '../../../src/core/model/facts.ts'
import type { Plan } from '../../../src/core/model/plan.ts'
import { Problem, type ProblemFields } from '../../../src/core/base/problem.ts'
import { planCluster } from '../../../src/core/planner/plan-cluster.ts'
import { IN_COMMAND } from '../../../src/core/report/continuation.ts'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import { ageRecipient } from '../../../src/secrets/age.ts'
import { mirrorDenials } from '../../../src/core/policy/runner-denials.ts'
import { deniedProblem, policyProblems } from '../policy/policy.ts'
import { openBackup } from '../../backup/archive.ts'
import { fileStream } from '../../state/backup-directory.ts'
import { formerControlPlanes } from './former-control-planes.ts'
import { restoreKeys } from '../../backup/restore-keys.ts'
import { restoreState } from '../../backup/restore-state.ts'
import { startEpoch } from '../../cluster/volumes/state.ts'
import { systemClock } from '../../clients/system-clock.ts'
import type { RunnerConfig } from '../../config.ts'
import { readIdentity } from '../../state/identity.ts'
import { fileKeystore, type Keystore } from '../../state/keystore.ts'
import { LOCAL_REPOSITORY } from '../../state/stored-clusters.ts'
import { lockWriter } from '../../state/writer-lock.ts'
import { runId, runLocally, type RunView } from '../apply/local-run.ts'
import { assertNotDetached, withLan } from '../lan-session.ts'
import {
  assertNoExistingCluster,
  assertNoFormerControlPlanes,
  assertSpecMatchesBackup,
  mayOverwrite,
} from './preflight.ts'
import { restorePlan, withOptionalWorkers } from './restore-plan.ts'
import type { BackupContents } from '../../lan/backup.ts'
import { restartRetention } from '../../state/retention-start.ts'

export interface RestoreBackupRequest {
  readonly config: RunnerConfig
  readonly spec: BuiltSpec
  /** The path of the encrypted backup. */
  readonly file: string
  readonly identities: readonly string[]
  /** The cluster's name, if an existing control plane may be overwritten. */
  readonly over: string | undefined
  readonly signal: AbortSignal
}

/** What a restore is about to do. */
export interface RestoreProposal {
  readonly machine: string
  readonly takenAt: string
  readonly preparation: Plan
  /** Former control planes that could not be inspected. If they are only powered off, they still hold the old cluster. */
  readonly unreachableControlPlanes: readonly string[]
  /** The command that wipes such a control plane. */
  readonly wipeCommand: string
  /** The keystore files that were restored, and those that already existed with other content. */
  readonly keys: ReturnType<typeof restoreKeys>
}

/** How a restore informs and asks the user. */
export interface RestoreUi {
  confirm(proposal: RestoreProposal): Promise<boolean>
  started(preparation: Plan): RunView
  progress(text: string): void
}

export type RestoreResult =
  | { readonly outcome: 'rejected'; readonly problems: readonly ProblemFields[] }
  | { readonly outcome: 'declined' | 'not-prepared'; readonly proposal: RestoreProposal }
  | {
      readonly outcome: 'restored'
      readonly proposal: RestoreProposal
      readonly facts: Facts
      /** True if this machine's runner is enrolled for the backup's repository. */
      readonly enrolled: boolean
      /** The cluster's age recipients. Empty if it does not use SOPS. */
      readonly recipients: readonly string[]
    }

/** Restores a cluster's control plane: restore the keys, run the preflight checks, confirm, prepare the host, restore. */
export async function restoreBackup(request: RestoreBackupRequest, ui: RestoreUi): Promise<RestoreResult> {
  const { config, spec, file, identities } = request
  assertNotDetached(config, spec)
  const contents = await openBackup(fileStream(file), identities, async (found) => found)
  assertSpecMatchesBackup(spec, contents)
  const over = mayOverwrite(request.over, spec)

  const keys = fileKeystore(config.state)
  using lock = lockWriter(keys, spec.name, systemClock.now())
  const repository = repositoryFor(keys, contents)
  const restoredKeys = restoreKeys(keys, repository, contents)
  return await withLan(config, spec, { fence: lock.fence, repository }, async (lan, access): Promise<RestoreResult> => {
    const observed = await access.gather(spec, lan)
    const resolved = withBackupVersion(lan.spec, contents.manifest.kubernetesVersion, observed)
    const planned = planCluster(withOptionalWorkers(resolved), blueprint(resolved), withoutCluster(observed), {
      isRestore: true,
    })
    if (planned.plan === undefined) return { outcome: 'rejected', problems: planned.problems }
    const { preparation, init, whole } = restorePlan(planned.plan)
    const { machine } = init.target

    const { backup } = lan.distribution
    backup.assertRestorable(contents, machine)
    try {
      if (!over) assertNoExistingCluster(spec, observed, machine, await restoreState(lan, init, contents))
    } catch (error) {
      // The backup's keys may have been rotated since, and the next plan would deliver them to the running cluster.
      if (observed.kubernetes !== undefined) for (const name of restoredKeys.written) keys.remove(name)
      throw error
    }
    const former = await formerControlPlanes(lan, contents, machine, config)
    const wipeCommand = backup.wipeControlPlaneCommand(resolved)
    assertNoFormerControlPlanes(spec.name, former.holding, wipeCommand)
    const denied = [
      ...policyProblems(whole, observed, undefined, config),
      ...mirrorDenials(spec, config).map((one) => deniedProblem([one], config)),
    ]
    if (denied.length > 0) return { outcome: 'rejected', problems: denied.map((problem) => problem.toJSON()) }

    const proposal: RestoreProposal = {
      machine,
      takenAt: contents.manifest.takenAt,
      preparation,
      unreachableControlPlanes: former.unseen,
      wipeCommand,
      keys: restoredKeys,
    }
    if (!(await ui.confirm(proposal))) return { outcome: 'declined', proposal }

    const { signal } = request
    const view = ui.started(preparation)
    const { outcome } = await runLocally({
      plan: preparation,
      surface: IN_COMMAND,
      lan,
      keys,
      job: runId(spec.name, systemClock.now()),
      gather: () => access.gather(spec, lan),
      notes: () => [],
      onEvent: (event) => view.event(event),
      signal,
    }).finally(() => view.end())
    if (outcome.outcome !== 'succeeded') return { outcome: 'not-prepared', proposal }

    restartRetention(keys, repository, spec.name, systemClock.now())
    await openBackup(fileStream(file), identities, (reread, snapshot) => {
      if (reread.manifest.snapshot.sha256 !== contents.manifest.snapshot.sha256)
        throw new Problem({ code: 'backup.archive', what: `${file} changed during the restore`, retry: 'later' })
      const progress = (text: string): void => ui.progress(text)
      return backup.restore(lan, { step: init, contents: reread, snapshot, over, progress, signal })
    })
    // The snapshot's stamps may have expired, and another machine may do the purging.
    await startEpoch(await lan.kube())
    const facts = await access.gather(spec, lan)
    const ageIdentities = spec.gitops.secrets.sops ? (await lan.keys.ageIdentities()).split('\n') : []
    const recipients = await Promise.all(ageIdentities.map(ageRecipient))
    return { outcome: 'restored', proposal, facts, enrolled: repository !== LOCAL_REPOSITORY, recipients }
  })
}

/** The facts about the machines only, so that the planner treats the cluster as new. */
function withoutCluster({ kubernetes: _kubernetes, gitops: _gitops, apiSilent: _apiSilent, ...facts }: Facts): Facts {
  return facts
}

/** The repository id under which this machine's runner will look for the cluster's keys. */
function repositoryFor(keys: Keystore, { manifest }: BackupContents): string {
  const enrolled = readIdentity(keys)?.repositories.some(({ repository }) => repository === manifest.repository)
  return enrolled === true ? manifest.repository : LOCAL_REPOSITORY
}
