import * as z from 'zod'

const Sha256 = z.string().regex(/^[0-9a-f]{64}$/)

/** Metadata stored next to an encrypted backup. It contains no secrets. */
export const BackupRecord = z.strictObject({
  /** The name of the encrypted file in the same directory. */
  file: z.string().regex(/^[a-z0-9-]+\.tar\.age$/i),
  cluster: z.string(),
  takenAt: z.iso.datetime({ precision: 3 }),
  reason: z.string(),
  /** The control plane on which the snapshot was taken. */
  node: z.string(),
  kubernetesVersion: z.string(),
  /** The datastore's revision, and the snapshot's size before encryption. */
  revision: z.int(),
  snapshotBytes: z.int(),
  /** The size and checksum of the encrypted file. */
  bytes: z.int(),
  sha256: Sha256,
  recipients: z.array(z.string()),
  /** The cluster's CA pin as in `kubeadm join`, `sha256:…`. Absent in records from early releases. */
  authority: z.string().optional(),
  /** The bucket that has a copy, such as `https://s3.example.org/home-etcd`. */
  copiedTo: z.string().optional(),
})
export type BackupRecord = z.infer<typeof BackupRecord>

/** The archive format that this release reads and writes. */
export const BACKUP_FORMAT = 'slipway-backup-1'

/** `manifest.json`, the first file in an archive. It describes and checksums the others. */
export const BackupManifest = z.strictObject({
  format: z.literal(BACKUP_FORMAT),
  cluster: z.string(),
  /** The repository ID under which the runner stored the keys, and the repository's clone URL. */
  repository: z.string(),
  repositoryUrl: z.string(),
  takenAt: z.iso.datetime({ precision: 3 }),
  reason: z.string(),
  node: z.string(),
  address: z.string(),
  /** The SSH targets of all control planes in the spec at the time. */
  controlPlanes: z
    .array(
      z.strictObject({
        machine: z.string(),
        address: z.string(),
        port: z.int(),
        user: z.string(),
        hostKey: z.discriminatedUnion('from', [
          z.strictObject({ from: z.literal('spec'), key: z.string() }),
          z.strictObject({ from: z.literal('recorded') }),
        ]),
      }),
    )
    .default([]),
  /** Includes the build suffix for K3s: `1.36.4+k3s1`. */
  kubernetesVersion: z.string(),
  distribution: z.enum(['kubeadm', 'k3s']).default('kubeadm'),
  datastore: z.enum(['etcd', 'sqlite']).default('etcd'),
  snapshot: z.strictObject({
    bytes: z.int(),
    sha256: Sha256,
    revision: z.int(),
    /** From `etcdutl snapshot status`. Absent for K3s, which has no etcdutl. */
    hash: z.int().optional(),
    keys: z.int().optional(),
    version: z.string().optional(),
  }),
  /** SHA-256 of every other file, by its name in the archive. */
  files: z.record(z.string(), Sha256),
})
export type BackupManifest = z.infer<typeof BackupManifest>

/** Archive entry names. Node files keep their path under `node/`, and keystore files under `keystore/`. */
export const MANIFEST = 'manifest.json'
/** The snapshot's entry name, by datastore. */
export const SNAPSHOTS = { etcd: 'etcd/snapshot.db', sqlite: 'sqlite/state.db' } as const
export const NODE_PREFIX = 'node/'
export const KEYSTORE_PREFIX = 'keystore/'
