import { Problem } from '../../../src/core/model/problem.ts'
import type { ClusterSpec } from '../../../src/core/spec/cluster-spec.ts'
import type { RunnerConfig } from '../../config.ts'
import { bucketAddress, isAllowedBucket } from '../../clients/buckets.ts'

/**
 * Checks a spec's backup recipients and bucket against `runner.yaml`.
 * @returns every violation. A cluster that is being destroyed has none, because it is no longer backed up.
 */
export function backupProblems(
  spec: Pick<ClusterSpec, 'name' | 'backup' | 'lifecycle'>,
  config: Pick<RunnerConfig, 'allow' | 'repositories' | 'file'>,
): readonly Problem[] {
  const bucket = spec.backup?.etcd.s3
  if (spec.lifecycle === 'destroy') return []
  const refused =
    bucket === undefined || isAllowedBucket(bucketAddress(bucket), config.allow.buckets)
      ? []
      : [
          denied(
            `backups of ${spec.name} may not be copied to ${bucketAddress(bucket)}, which is not in \`allow.buckets\``,
            config,
          ),
        ]
  return [...recipientProblems(spec, config), ...refused]
}

/**
 * A backup contains the key that this runner uses to log in to all its machines. With one repository, its maintainers
 * control those machines anyway. With several, one repository must not gain access to another's machines by adding a
 * recipient.
 */
export function recipientProblems(
  { name, backup }: Pick<ClusterSpec, 'name' | 'backup'>,
  config: Pick<RunnerConfig, 'allow' | 'repositories' | 'file'>,
): readonly Problem[] {
  const { backupRecipients } = config.allow
  if (config.repositories.length <= 1 && backupRecipients.length === 0) return []
  return (backup?.etcd.recipients ?? [])
    .filter((recipient) => !backupRecipients.includes(recipient))
    .map((recipient) =>
      denied(
        `backups of ${name} may not be encrypted to ${recipient}, which is not in \`allow.backupRecipients\``,
        config,
      ),
    )
}

function denied(what: string, { file }: Pick<RunnerConfig, 'file'>): Problem {
  return new Problem({
    code: 'runner.denied',
    what: `denied by the runner's policy: ${what}`,
    where: file,
    remedy: `If this is intended, allow it in ${file} on the runner.`,
    retry: 'later',
  })
}
