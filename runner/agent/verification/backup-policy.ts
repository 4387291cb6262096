import { Problem } from '../../../src/core/model/problem.ts'
import type { BackupBucket, ClusterSpec } from '../../../src/core/spec/cluster-spec.ts'
import type { RunnerConfig } from '../../config.ts'

/**
 * Holds what a spec says of backups against `runner.yaml`: who may open them, and where they are copied to.
 * @returns every refusal; none for a cluster that is to end, since nothing is saved of it any more.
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
            `backups of ${spec.name} may not go to ${bucketAddress(bucket)}, which is not in \`allow.buckets\``,
            config,
          ),
        ]
  return [...recipientProblems(spec, config), ...refused]
}

/**
 * A backup holds the key that this runner logs in with on all its machines. With one repository whoever decides there has
 * them anyway; with several, one must not come to the machines of another by naming itself.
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
      denied(`backups of ${name} may not be opened by ${recipient}, who is not in \`allow.backupRecipients\``, config),
    )
}

/** `https://s3.example.org/home-etcd` */
export function bucketAddress({ endpoint, bucket }: BackupBucket): string {
  return `${endpoint.replace(/\/+$/, '')}/${encodeURIComponent(bucket)}`
}

/** @param address - A bucket, or an object in it. */
export function isAllowedBucket(address: string, allowed: readonly string[]): boolean {
  const { href } = new URL(address)
  return allowed.some((entry) => `${href}/`.startsWith(`${new URL(entry).href.replace(/\/+$/, '')}/`))
}

function denied(what: string, { file }: Pick<RunnerConfig, 'file'>): Problem {
  return new Problem({
    code: 'runner.denied',
    what: `this runner's policy denies it: ${what}`,
    where: file,
    remedy: `If this is meant, allow it in ${file} on the runner.`,
    retry: 'later',
  })
}
