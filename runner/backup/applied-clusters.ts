import { clusterFile } from '../../src/core/layout.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { parseClusterSpec } from '../../src/blueprint/spec.ts'
import { redact } from '../../src/secrets/redact.ts'
import type { Log } from '../../src/ports/log.ts'
import { appliedCommit } from '../agent/verification/accept-job.ts'
import { recipientProblems } from '../agent/verification/backup-policy.ts'
import { siteProblems } from '../agent/verification/policy.ts'
import type { RunnerConfig } from '../config.ts'
import type { GitMirror } from '../agent/git-mirror.ts'
import { repositoryOf, type RunnerIdentity } from '../state/identity.ts'
import type { Keystore } from '../state/keystore.ts'
import { clustersIn } from './backup-directory.ts'
import type { AppliedCluster } from './backup-timer.ts'

/**
 * Clusters to back up: what this runner made and may still reach, as their files were when they were applied last, but with
 * the `backup` that is merged: no step of a plan brings that here. One whose end was applied has nothing left to save.
 */
export async function appliedClusters(input: {
  readonly identity: Pick<RunnerIdentity, 'repositories'>
  readonly config: RunnerConfig
  readonly keys: Keystore
  readonly mirror: (repository: string) => Pick<GitMirror, 'fetch' | 'readFile'>
  readonly log: Log
}): Promise<readonly AppliedCluster[]> {
  const { keys, config, log } = input
  const found: AppliedCluster[] = []
  for (const offer of input.identity.repositories) {
    const clusters = clustersIn(keys, offer.repository)
    if (clusters.length === 0) continue
    const mirror = input.mirror(offer.repository)
    const tip = await mirror.fetch().catch((error: unknown) => {
      log.warn(`fetching ${offer.fullName}: backups go on as they were applied`, { error: redact(String(error)) })
    })
    for (const cluster of clusters) {
      try {
        const commit = appliedCommit(keys, offer.repository, cluster)
        const file = clusterFile(cluster)
        const text = commit === undefined ? undefined : await mirror.readFile(commit, file)
        if (text === undefined) continue
        const repository = repositoryOf(offer)
        const { spec: applied, problems } = parseClusterSpec(text, file, { repository, applied: true })
        if (applied === undefined) {
          log.warn(`${cluster} is not backed up: this release refuses its file: ${problems[0]?.what ?? ''}`)
          continue
        }
        const merged = tip === undefined ? undefined : await mirror.readFile(tip, file)
        const spec = withBackupOf(parseClusterSpec(merged ?? text, file, { repository }).spec, applied)
        if (spec.backup === undefined || spec.lifecycle === 'destroy') continue
        const [refused] = [...siteProblems(spec, offer.fullName, config), ...recipientProblems(spec, config)]
        if (refused !== undefined) log.warn(`${cluster} is not backed up: ${refused.what}`)
        else if (config.allow.steps === 'all' || config.allow.steps.includes('snapshot-etcd'))
          found.push({ repository: offer.repository, spec })
        else
          log.warn(
            `${cluster} is not backed up: steps of kind snapshot-etcd are not in \`allow.steps\` of ${config.file}`,
          )
      } catch (error) {
        // A repository that cannot be read keeps no other cluster without a backup.
        log.warn(`looking whether ${cluster} of ${offer.fullName} is to be backed up`, { error: redact(String(error)) })
      }
    }
  }
  return found
}

function withBackupOf(merged: ClusterSpec | undefined, applied: ClusterSpec): ClusterSpec {
  if (merged === undefined) return applied
  const { backup: _, ...rest } = applied
  return { ...rest, ...(merged.backup === undefined ? {} : { backup: merged.backup }) }
}
