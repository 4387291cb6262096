import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { parseClusterSpec } from '../../src/blueprint/spec.ts'
import { redact } from '../../src/secrets/redact.ts'
import type { Log } from '../../src/ports/log.ts'
import { appliedCommit } from './verification/accept-job.ts'
import { recipientProblems } from '../workflows/policy/backup-policy.ts'
import { readClusterFile } from './cluster-file.ts'
import { siteProblems } from '../workflows/policy/policy.ts'
import type { RunnerConfig } from '../config.ts'
import type { GitMirror } from '../clients/git-mirror.ts'
import { repositoryOf, type RunnerIdentity } from '../state/identity.ts'
import type { Keystore } from '../state/keystore.ts'
import { clustersIn } from '../state/backup-directory.ts'
import type { AppliedCluster } from '../backup/backup-timer.ts'

/**
 * The clusters to back up: those that this runner applied and is still allowed to reach, except destroyed ones. Each
 * has its last applied spec, but `backup` comes from the default branch, because a change to it produces no plan step.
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
  for (const enrolled of input.identity.repositories) {
    const clusters = clustersIn(keys, enrolled.repository)
    if (clusters.length === 0) continue
    const mirror = input.mirror(enrolled.repository)
    const tip = await mirror.fetch().catch((error: unknown) => {
      log.warn(`cannot fetch ${enrolled.fullName}; using the last applied backup settings`, {
        error: redact(String(error)),
      })
    })
    for (const cluster of clusters) {
      try {
        const commit = appliedCommit(keys, enrolled.repository, cluster)
        if (commit === undefined) continue
        const { file, text } = await readClusterFile(mirror, commit, cluster)
        if (text === undefined) continue
        const repository = repositoryOf(enrolled)
        const { spec: applied, problems } = parseClusterSpec(text, file, { repository, applied: true })
        if (applied === undefined) {
          log.warn(`${cluster} is not backed up: its spec is invalid in this release: ${problems[0]?.what ?? ''}`)
          continue
        }
        const merged = tip === undefined ? undefined : (await readClusterFile(mirror, tip, cluster)).text
        const spec = withBackupOf(parseClusterSpec(merged ?? text, file, { repository }).spec, applied)
        if (spec.backup === undefined || spec.lifecycle === 'destroy') continue
        const [violation] = [...siteProblems(spec, enrolled.fullName, config), ...recipientProblems(spec, config)]
        if (violation !== undefined) log.warn(`${cluster} is not backed up: ${violation.what}`)
        else if (config.allow.steps === 'all' || config.allow.steps.includes('snapshot-etcd'))
          found.push({ repository: enrolled.repository, spec })
        else
          log.warn(
            `${cluster} is not backed up: steps of kind snapshot-etcd are not in \`allow.steps\` of ${config.file}`,
          )
      } catch (error) {
        // One unreadable repository must not block the backups of other clusters.
        log.warn(`cannot read the backup settings of ${cluster} in ${enrolled.fullName}`, {
          error: redact(String(error)),
        })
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
