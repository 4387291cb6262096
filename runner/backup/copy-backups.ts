import { existsSync } from 'node:fs'
import { isRecord } from '../../src/core/model/conditions.ts'
import { Problem } from '../../src/core/model/problem.ts'
import type { BackupBucket } from '../../src/core/spec/cluster-spec.ts'
import { redact } from '../../src/secrets/redact.ts'
import { bucketAddress } from '../agent/verification/backup-policy.ts'
import { type BucketKey, MAX_OBJECT_BYTES } from '../clients/buckets.ts'
import type { Lan } from '../clients/lan.ts'
import type { BackupRecord } from './backup-record.ts'

/** Where the Secret with the key lies, and its fields: those that K3s reads for its own snapshots. */
const NAMESPACE = 'kube-system'
const FIELDS = { accessKey: 'etcd-s3-access-key', secretKey: 'etcd-s3-secret-key', region: 'etcd-s3-region' } as const
/** What stores without regions take. */
const REGION = 'us-east-1'

/** Within a run, which waits for it: 1 GiB at 20 Mbit/s takes about seven minutes. */
export const COPY_TIMEOUT_MS = 10 * 60_000
/** While nobody waits: 5 GiB at 12 Mbit/s. */
export const LONG_COPY_TIMEOUT_MS = 3_600_000

/**
 * {@link copyBackups}, where the backup itself is taken and a bucket that is away, slow or misnamed keeps nobody from going
 * on: it ends in time, and what is still missing goes with the next backup.
 * @param tell - What was not copied and why, for people.
 * @throws nothing but the reason of `signal`.
 */
export async function tryCopyBackups(
  lan: Lan,
  tell: (text: string) => void,
  signal: AbortSignal,
  timeoutMs: number,
): Promise<readonly BackupRecord[]> {
  const within = AbortSignal.any([signal, AbortSignal.timeout(timeoutMs)])
  try {
    return await copyBackups(lan, tell, within)
  } catch (error) {
    signal.throwIfAborted()
    const why =
      error instanceof Problem
        ? `${error.what}${error.remedy === undefined ? '' : ` → ${error.remedy}`}`
        : within.aborted
          ? `it takes longer than ${timeoutMs / 60_000} minutes`
          : redact(String(error))
    tell(`kept on the runner, and copied with the next backup: ${why}`)
    return []
  }
}

/**
 * Copies every backup of this runner that is not in the bucket of the spec yet, newest first; sealed as they are. Nothing is
 * ever read or removed there, so the key needs no more than the right to put objects. One that is too large stays here.
 * @param tell - That the newest one is too large, for people; of older ones it was told when they were the newest.
 * @returns those that were copied; none for a spec without a bucket.
 * @throws Problem `backup.no-bucket-key`, and those of {@link Lan.buckets}.
 */
export async function copyBackups(
  lan: Lan,
  tell: (text: string) => void,
  signal?: AbortSignal,
): Promise<readonly BackupRecord[]> {
  const bucket = lan.spec.backup?.etcd.s3
  if (bucket === undefined) return []
  const where = bucketAddress(bucket)
  const all = lan.backups.list(lan.clock.now())
  if (all[0] !== undefined && all[0].bytes > MAX_OBJECT_BYTES)
    tell(`${all[0].file} is larger than 5 GiB, which one request to a bucket may bring: copy it by other means`)
  const missing = all.filter(({ copiedTo, bytes }) => copiedTo !== where && bytes <= MAX_OBJECT_BYTES)
  if (missing.length === 0) return []
  const key = await bucketKey(lan, bucket)
  const copied: BackupRecord[] = []
  for (const record of missing) {
    signal?.throwIfAborted()
    const { file, bytes, sha256, cluster } = record
    const path = lan.backups.path(record)
    // A backup that was taken meanwhile may have taken its place.
    if (!existsSync(path)) continue
    const object = new URL(`${where}/${encodeURIComponent(cluster)}/${encodeURIComponent(file)}`)
    await lan.buckets.put(object, { path, bytes, sha256 }, key, signal)
    lan.backups.noteCopied(record, where)
    copied.push(record)
  }
  return copied
}

async function bucketKey(lan: Lan, { secret }: BackupBucket): Promise<BucketKey> {
  const found = await (await lan.kube()).get({ apiVersion: 'v1', kind: 'Secret', namespace: NAMESPACE, name: secret })
  const data = isRecord(found?.['data']) ? found['data'] : {}
  const value = (field: string): string | undefined => {
    const text = data[field]
    return typeof text === 'string' ? Buffer.from(text, 'base64').toString('utf8').trim() : undefined
  }
  const [accessKey, secretKey] = [value(FIELDS.accessKey), value(FIELDS.secretKey)]
  if (accessKey !== undefined && accessKey !== '' && secretKey !== undefined && secretKey !== '')
    return { accessKey, secretKey, region: value(FIELDS.region) ?? REGION }
  throw new Problem({
    code: 'backup.no-bucket-key',
    what: `the cluster has no Secret ${NAMESPACE}/${secret} with ${FIELDS.accessKey} and ${FIELDS.secretKey}`,
    remedy: `Put it, sealed, among the cluster's own manifests; the engine delivers it.`,
    retry: 'later',
  })
}
