import * as z from 'zod'
import { CREDENTIAL_ACTIONS } from '../rotation/credential.ts'
import { IDENTITY_ACTIONS } from '../rotation/age-key.ts'
import { RUNNER_ACTIONS } from '../rotation/deploy-key.ts'

/**
 * What runner and app say to each other: JSON over HTTPS, always asked by the runner. Every request but the first
 * carries `slipway-runner`, `slipway-time`, `slipway-nonce` and `slipway-signature` headers: Ed25519 by the runner's
 * key over {@link signedText}. Answers carry `slipway-signature` by the app's key over {@link signedResponseText}.
 */
export const WIRE = 1

/** Requests older or newer than this are refused; also how long nonces are remembered. */
export const CLOCK_SKEW_MS = 120_000

export function signedText(request: {
  readonly method: string
  readonly path: string
  readonly time: string
  readonly nonce: string
  readonly bodySha256: string
}): string {
  return ['slipway-request-1', request.method, request.path, request.time, request.nonce, request.bodySha256].join('\n')
}

/** An answer is bound to the nonce of its request, so that none can be replayed for another. */
export function signedResponseText(answer: {
  readonly nonce: string
  readonly status: number
  readonly bodySha256: string
}): string {
  return ['slipway-answer-1', answer.nonce, String(answer.status), answer.bodySha256].join('\n')
}

/** Longest texts, in characters, and most notes; what is longer is cut by whoever sends it. */
export const WIRE_LIMITS = { code: 100, text: 4_000, progress: 500, notes: 50 } as const

const Hex64 = z.string().regex(/^[0-9a-f]{64}$/)
const Commit = z.string().regex(/^[0-9a-f]{40}$/)
const InstantText = z.iso.datetime({ precision: 3 })
/** Both become parts of paths on the runner. */
const RepositoryId = z.string().regex(/^[A-Za-z0-9_-]{1,64}$/)
const ClusterName = z.string().regex(/^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/)
const Base64 = z
  .string()
  .regex(/^[A-Za-z0-9+/]+={0,2}$/)
  .max(4096)
const ShortText = z.string().max(WIRE_LIMITS.text)
/** Shown to people, so nothing in it is unseen, turns text around or begins a line. */
const StepId = z.string().regex(/^[^\s\p{C}]{1,300}$/u)

export const RepositoryOffer = z.strictObject({
  repository: RepositoryId,
  fullName: z.string().max(400),
  sshUrl: z.string().max(1000),
  branch: z.string().max(255),
  knownHosts: z.array(z.string().max(2000)).max(20),
})
export type RepositoryOffer = z.infer<typeof RepositoryOffer>

/** `POST /runner/v1/enroll`, authorized by the one-time token in the `authorization: Bearer` header. */
export const EnrollRequest = z.strictObject({
  wire: z.literal(WIRE),
  name: z.string().regex(/^[a-z0-9]([a-z0-9-]{0,40}[a-z0-9])?$/),
  /** Ed25519 public key, SPKI DER in base64. */
  signingKey: Base64,
  /** Read-only deploy key for the runner's own fetches, `ssh-ed25519 AAAA…`. */
  gitKey: z.string().max(1000),
})
export const EnrollResponse = z.strictObject({
  wire: z.literal(WIRE),
  runner: z.string(),
  /** Ed25519 public key of the app, SPKI DER in base64: pinned by the runner from now on. */
  appKey: Base64,
  repositories: z.array(RepositoryOffer).max(100),
})
export type EnrollRequest = z.infer<typeof EnrollRequest>
export type EnrollResponse = z.infer<typeof EnrollResponse>

export const JobRequest = z.strictObject({
  id: z.string().max(100),
  repository: RepositoryId,
  cluster: ClusterName,
  commit: Commit,
  planner: z.int(),
  planDigest: Hex64,
  factsHash: Hex64.optional(),
  pull: z.int().positive().optional(),
  createdAt: InstantText,
  expiresAt: InstantText,
})

/** A job as signed by the app: the signature covers exactly the bytes of `order`. */
export const SignedJob = z.strictObject({
  /** Canonical JSON of the {@link JobRequest}. */
  order: z.string().max(10_000),
  fence: z.int().positive(),
  leaseUntil: InstantText,
  /** Ed25519 by the app's key over `slipway-job-1\n<fence>\n<order>`, base64. */
  signature: Base64,
})
export type SignedJob = z.infer<typeof SignedJob>

/** Sealed files in one report, and their characters: a cluster has a few dozen of a few thousand. */
export const MAX_ENCRYPTED_FILES = 300
export const MAX_ENCRYPTED_CHARACTERS = 4_000_000

const Act = z.enum([...RUNNER_ACTIONS, ...IDENTITY_ACTIONS, ...CREDENTIAL_ACTIONS])
const Recipient = z.string().regex(/^age1[a-z0-9]{1,2100}$/)

/** One act of a key's rotation, for the runner that keeps the cluster's keys. */
export const RotationTaskRequest = z.strictObject({
  id: z.string().max(100),
  repository: RepositoryId,
  cluster: ClusterName,
  act: Act,
  /** Fingerprint of the new key, once it is made. */
  fingerprint: z.string().max(100).optional(),
  /** Mark of the fetch to look for. */
  stamp: z.string().max(100).optional(),
  /** Recipients of a cluster's identity, before and after. */
  old: Recipient.optional(),
  fresh: Recipient.optional(),
  /** Commit that the engine has to have applied. */
  commit: Commit.optional(),
  /** Component whose credential it is. */
  component: z.string().max(63).optional(),
  expiresAt: InstantText,
})
export type RotationTaskRequest = z.infer<typeof RotationTaskRequest>

/** A rotation's act as signed by the app: the signature covers exactly the bytes of `order`. */
export const SignedRotation = z.strictObject({
  /** Canonical JSON of the {@link RotationTaskRequest}. */
  order: z.string().max(10_000),
  fence: z.int().positive(),
  /** Ed25519 by the app's key over `slipway-rotation-1\n<fence>\n<order>`, base64. */
  signature: Base64,
})
export type SignedRotation = z.infer<typeof SignedRotation>

/** `POST /runner/v1/poll` */
export const PollRequest = z.strictObject({
  wire: z.literal(WIRE),
  version: z.string().max(50),
  planners: z.array(z.int()).max(5),
  /** Whether it can take a job now. */
  idle: z.boolean(),
  /** Hash of the newest facts document uploaded, per `repository/cluster`. */
  facts: z.record(z.string(), Hex64),
  /** Clusters that its `runner.yaml` names, or `*`; missing from runners that do not tell. */
  clusters: z.array(z.string()).optional(),
})
export const PollResponse = z.strictObject({
  job: SignedJob.optional(),
  /** Never beside a job. */
  rotation: SignedRotation.optional(),
  /** Clusters of which fresh facts are wanted: `repository/cluster` with the commit to read the spec at. */
  factsWanted: z.array(z.strictObject({ repository: RepositoryId, cluster: ClusterName, commit: Commit })).max(50),
  /** Ask again after this long. */
  paceMs: z.int().min(100).max(300_000),
  /** Why nothing is given although something waits (a version too old, say). */
  note: ShortText.optional(),
})
export type PollRequest = z.infer<typeof PollRequest>
export type PollResponse = z.infer<typeof PollResponse>

const Retry = z.enum(['now', 'later', 'never'])
export const ProblemJson = z.strictObject({
  code: z.string().max(WIRE_LIMITS.code),
  what: ShortText,
  where: ShortText.optional(),
  remedy: ShortText.optional(),
  retry: Retry,
})

const DiskFacts = z.strictObject({
  volume: z.string().max(300),
  sizeGiB: z.number(),
  purpose: z.string().max(100).optional(),
})
/** Name of a resource mapping of Proxmox VE. */
const Mapping = z.string().max(128)
const TaintJson = z.strictObject({
  key: z.string().max(320),
  value: z.string().max(63).optional(),
  effect: z.string().max(20),
})
const Labels = z.record(z.string().max(320), z.string().max(63))

export const FactsJson = z.strictObject({
  cluster: ClusterName,
  takenAt: InstantText,
  runner: z.string().max(100),
  machines: z.record(
    z.string().max(63),
    z.strictObject({
      vm: z
        .strictObject({
          connection: z.string().max(63).optional(),
          node: z.string().max(63),
          vmid: z.int(),
          owner: z.enum(['this-cluster', 'other-cluster', 'nobody']),
          name: z.string().max(255),
          cores: z.int(),
          memoryMiB: z.int(),
          disks: z.array(DiskFacts).max(50),
          passthrough: z.array(Mapping).max(16).optional(),
          running: z.boolean(),
          locked: z.string().max(63).optional(),
        })
        .optional(),
      host: z
        .strictObject({
          reachable: z.boolean(),
          hostKey: z.string().max(1000).optional(),
          login: z.strictObject({ address: z.string().max(63), port: z.int(), user: z.string().max(63) }).optional(),
          os: z
            .strictObject({ id: z.string().max(40), version: z.string().max(40), arch: z.string().max(20) })
            .optional(),
          recipeDigest: Hex64.optional(),
          kubeadm: z.enum(['none', 'this-cluster', 'another']),
          certificatesUntil: z.iso.date().optional(),
          authoritiesUntil: z.iso.date().optional(),
          kubeVip: Hex64.optional(),
          datastore: z.enum(['etcd', 'sqlite']).optional(),
          secretsEncryption: z.boolean().optional(),
          sharedK3sToken: z.literal(true).optional(),
          tailnet: z.ipv4().optional(),
          tailnetUntil: z.iso.date().optional(),
          joining: z.literal(true).optional(),
          upgrading: z.string().max(60).optional(),
          disks: z
            .record(z.string().max(20), z.strictObject({ path: z.string().max(300), sizeGiB: z.int().min(0) }))
            .optional(),
          updates: z
            .strictObject({
              which: z.enum(['security', 'all']),
              packages: z.array(z.string().max(100)).max(100),
              restart: z.literal(true).optional(),
              unknown: z.literal(true).optional(),
            })
            .optional(),
        })
        .optional(),
      hidden: z.literal(true).optional(),
    }),
  ),
  images: z.record(z.string().max(300), z.array(z.string().max(300)).max(1000)),
  devices: z.record(z.string().max(300), z.record(Mapping, z.int().min(0))).optional(),
  templates: z
    .record(
      z.string().max(300),
      z.strictObject({
        node: z.string().max(63),
        storages: z.array(z.string().max(300)).max(200),
        localStorages: z.array(z.string().max(300)).max(200),
      }),
    )
    .optional(),
  providerErrors: z.record(z.string().max(63), z.string().max(500)).optional(),
  strays: z
    .array(
      z.strictObject({
        connection: z.string().max(63),
        node: z.string().max(63),
        vmid: z.int(),
        name: z.string().max(255),
        disks: z.array(DiskFacts).max(50),
      }),
    )
    .max(200),
  kubernetes: z
    .strictObject({
      version: z.string().max(60),
      nodes: z.record(
        z.string().max(253),
        z.strictObject({
          ready: z.boolean(),
          role: z.enum(['control-plane', 'worker']),
          kubeletVersion: z.string().max(60),
          controlPlaneVersion: z.string().max(60).optional(),
          runtime: z.enum(['containerd', 'crio']).optional(),
          address: z.string().max(63),
          flannel: z.string().max(63).optional(),
          labels: Labels,
          taints: z.array(TaintJson).max(100),
          unschedulable: z.boolean(),
          drained: z.boolean().optional(),
          ours: z.literal(true).optional(),
          leaving: z.literal(true).optional(),
          volumes: z
            .array(
              z.strictObject({
                name: z.string().max(253),
                claim: z.string().max(320).optional(),
                size: z.string().max(60).optional(),
              }),
            )
            .max(100)
            .optional(),
          managedLabels: z.array(z.string().max(320)).max(200),
          managedTaints: z.array(z.string().max(320)).max(100),
        }),
      ),
      made: z
        .strictObject({
          partly: z.literal(true).optional(),
          pods: z.string().max(253).optional(),
          services: z.string().max(253).optional(),
          dnsDomain: z.string().max(253).optional(),
          endpoint: z.string().max(260).optional(),
          cni: z.literal('flannel').optional(),
          certSANs: z.array(z.string().max(253)).max(200).optional(),
          maxPods: z.int().optional(),
          featureGates: z.record(z.string().max(253), z.boolean()).optional(),
          proxyMode: z.string().max(253).optional(),
        })
        .optional(),
      cilium: z.string().max(60).optional(),
      flannel: z.string().max(60).optional(),
      components: z.record(z.string().max(63), Hex64),
    })
    .optional(),
  apiSilent: z.literal(true).optional(),
  lastVersions: z
    .partialRecord(z.enum(['kubernetes', 'cilium', 'flannel', 'calico', 'flux', 'argocd', 'fleet']), z.string().max(60))
    .optional(),
  gitops: z
    .strictObject({
      engine: z.enum(['flux', 'argocd', 'fleet']),
      version: z.string().max(60).optional(),
      installedDigest: Hex64.optional(),
      pointedDigest: Hex64.optional(),
      deployKey: z.strictObject({ fingerprint: z.string().max(100), registered: z.boolean() }).optional(),
      recipient: z.string().max(2100).optional(),
      status: z
        .strictObject({
          state: z.enum(['ready', 'progressing', 'failed', 'unknown']),
          commit: z.string().max(64).optional(),
          message: z.string().max(1000).optional(),
        })
        .optional(),
    })
    .optional(),
  backup: z
    .strictObject({
      kept: z.int(),
      newest: z.strictObject({ takenAt: InstantText, bytes: z.int(), sha256: Hex64 }).optional(),
      copied: InstantText.optional(),
    })
    .optional(),
  artifacts: z.record(z.string().max(1000), Hex64),
})

/** `POST /runner/v1/facts` */
export const FactsUpload = z.strictObject({ repository: RepositoryId, facts: FactsJson })

const at = { seq: z.int().positive(), at: InstantText }
export const RunEventJson = z.discriminatedUnion('kind', [
  z.strictObject({ ...at, kind: z.literal('started'), runner: z.string().max(100), steps: z.int() }),
  z.strictObject({ ...at, kind: z.literal('step-started'), step: StepId }),
  z.strictObject({ ...at, kind: z.literal('step-progress'), step: StepId, text: z.string().max(WIRE_LIMITS.progress) }),
  z.strictObject({
    ...at,
    kind: z.literal('step-done'),
    step: StepId,
    outcome: z.enum(['applied', 'already', 'away']),
    tookMs: z.int(),
  }),
  z.strictObject({ ...at, kind: z.literal('step-failed'), step: StepId, problem: ProblemJson, tookMs: z.int() }),
  z.strictObject({ ...at, kind: z.literal('refused'), problem: ProblemJson }),
  z.strictObject({
    ...at,
    kind: z.literal('finished'),
    outcome: z.enum(['succeeded', 'stopped', 'cancelled']),
    facts: FactsJson.optional(),
    notes: z.array(ShortText).max(WIRE_LIMITS.notes),
  }),
])

/** `POST /runner/v1/jobs/:id/events`; an empty list only renews the lease. */
export const EventsRequest = z.strictObject({
  fence: z.int().positive(),
  events: z.array(RunEventJson).max(200),
  log: z.string().max(200_000).optional(),
})
/** `lost`: the lease is somebody else's or the job is over; the runner must stop at once, before its next effect. */
export const EventsResponse = z.strictObject({
  lease: z.enum(['held', 'lost']),
  leaseUntil: InstantText.optional(),
  cancel: z.boolean(),
  acknowledged: z.int(),
})
export type EventsRequest = z.infer<typeof EventsRequest>
export type EventsResponse = z.infer<typeof EventsResponse>

/** `POST /runner/v1/deploy-keys`: a public key to register read-only for a cluster's engine. */
export const DeployKeyRequest = z.strictObject({
  job: z.string().max(100),
  fence: z.int().positive(),
  cluster: ClusterName,
  title: z.string().max(200),
  publicKey: z.string().max(1000),
})
export type DeployKeyRequest = z.infer<typeof DeployKeyRequest>
/** `POST /runner/v1/deploy-keys/remove`: the key of a cluster that ends, by its fingerprint. */
export const DeployKeyRemoval = z.strictObject({
  job: z.string().max(100),
  fence: z.int().positive(),
  cluster: ClusterName,
  fingerprint: z.string().max(100),
})
export type DeployKeyRemoval = z.infer<typeof DeployKeyRemoval>
export const DeployKeyResponse = z.strictObject({ id: z.string(), readOnly: z.literal(true) })

export const RotationResult = z.discriminatedUnion('kind', [
  z.strictObject({ kind: z.literal('minted'), publicKey: z.string().max(1000) }),
  z.strictObject({ kind: z.literal('delivered'), stamp: z.string().min(1).max(100) }),
  z.strictObject({ kind: z.literal('fetched') }),
  /** No fetch since the switch yet; `message` is what the engine says of its last try. */
  z.strictObject({ kind: z.literal('waiting'), message: z.string().max(1000).optional() }),
  z.strictObject({ kind: z.literal('forgotten') }),
  /** The cluster has both identities now; recipients. */
  z.strictObject({ kind: z.literal('identity-added'), old: Recipient, fresh: Recipient }),
  z.strictObject({ kind: z.literal('nothing-sealed') }),
  /** Files of `commit` sealed to the new recipient, with the `.sops.yaml` that says so; ciphertext only. */
  z.strictObject({
    kind: z.literal('sealed'),
    commit: Commit,
    files: z.record(z.string().min(1).max(500), z.string().max(MAX_ENCRYPTED_CHARACTERS)),
  }),
  z.strictObject({ kind: z.literal('applied') }),
  /** What reads the credential was restarted and is there again. */
  z.strictObject({ kind: z.literal('restarted') }),
  /** Something is sealed to the old recipient again. */
  z.strictObject({ kind: z.literal('stale') }),
  z.strictObject({ kind: z.literal('trouble'), problem: ProblemJson }),
])
export type RotationResult = z.infer<typeof RotationResult>

/** `POST /runner/v1/rotations`: what became of an act. */
export const RotationReport = z.strictObject({
  id: z.string().max(100),
  repository: RepositoryId,
  cluster: ClusterName,
  fence: z.int().positive(),
  act: Act,
  result: RotationResult,
})
export type RotationReport = z.infer<typeof RotationReport>

/** Every refusal: HTTP status 4xx or 5xx with this body. */
export const ErrorResponse = z.strictObject({ problem: ProblemJson })
