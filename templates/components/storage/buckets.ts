import type { Advisory } from '../../../src/core/model/blueprint.ts'
import type { BackupBucket, ClusterSpec } from '../../../src/core/spec/cluster-spec.ts'

/** Reports mistakes in the buckets under `spec.backup`, which would otherwise show only when an upload fails. */
export function bucketAdvisories({ backup, volumeBackup, postgresqlBackup }: ClusterSpec): readonly Advisory[] {
  const buckets = { etcd: backup?.etcd.s3, volumes: volumeBackup?.s3, postgresql: postgresqlBackup?.s3 }
  return Object.entries(buckets).flatMap(([kind, s3]) => {
    // The runner uploads datastore backups itself, and their bucket's name is checked with the spec.
    const found = s3 && (kind === 'etcd' ? checkPath(s3) : (checkName(s3) ?? checkLoopback(s3) ?? checkPath(s3)))
    if (found === undefined) return []
    const { field, what, ...rest } = found
    return [{ ...rest, what: `\`backup.${kind}.s3.${field}\` ${what}`, path: ['spec', 'backup', kind, 's3', field] }]
  })
}

type Finding = Advisory & { readonly field: keyof BackupBucket }

function checkName({ bucket }: BackupBucket): Finding | undefined {
  if (!/\s|:\/\//.test(bucket)) return undefined
  return {
    field: 'bucket',
    code: 'spec.bucket-name',
    what: "is not a bucket's name",
    remedy: 'Write only the name, without `s3://` or spaces',
  }
}

const LOOPBACK = /^(?:localhost|127(?:\.\d+){3}|\[::1\])$/

function checkLoopback({ endpoint }: BackupBucket): Finding | undefined {
  if (!LOOPBACK.test(new URL(endpoint).hostname)) return undefined
  return {
    field: 'endpoint',
    what: 'is a loopback address, which for the uploading pod is the pod itself',
    remedy: 'Use an address that pods can reach',
  }
}

function checkPath({ endpoint, bucket }: BackupBucket): Finding | undefined {
  const { hostname, pathname } = new URL(endpoint)
  if (!hostname.startsWith(`${bucket}.s3.`) && pathname.replace(/\/+$/, '') !== `/${bucket}`) return undefined
  return {
    field: 'endpoint',
    what: 'already names the bucket, so uploads fail or go to an extra directory of that name',
    remedy: "Remove the bucket's name from it. If the bucket has backups in that directory, move them up too",
  }
}
