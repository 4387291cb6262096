// Reads PersistentVolumes and their claims, with the two annotations that Slipway keeps on a volume.
import * as z from 'zod'
import type { Instant } from '../base/instant.ts'
import { tryJson } from '../base/json.ts'
import { listAt, valueAt } from '../base/records.ts'
import type { KubeObject } from '../model/component.ts'
import { Days } from '../model/retention.ts'
import { readStorage, type Storage } from './storage.ts'

/** Says that Slipway set the volume's reclaim policy to `Retain`. Without it, a volume is never purged. */
export const MARK_ANNOTATION = 'slipway.dev/retention'
/** What a restore needs to create the volume's claim again. */
export const CLAIM_ANNOTATION = 'slipway.dev/claim'

const Time = z.iso.datetime({ precision: 3 })

const Mark = z.object({
  /** The volume's own period, so that a shorter one in the settings cannot reach it once it is released. */
  days: Days,
  /** It took part in a restore, and gets the full period however briefly it was bound. */
  fullPeriod: z.literal(true).optional(),
  /** Set by `slipway volumes keep`. No expiry is earlier, even after the volume was bound again. */
  keepUntil: Time.optional(),
  released: z
    .object({
      claimUid: z.string(),
      since: Time,
      expiresAt: Time,
      shortLived: z.literal(true).optional(),
      /** The cluster's epoch when the period started. */
      epoch: z.string().optional(),
      /** Another volume has named the same storage, or a new claim has had its name. The period starts again after that. */
      shared: z.literal(true).optional(),
    })
    .optional(),
  purgeStartedAt: Time.optional(),
})
export type Mark = z.infer<typeof Mark>

const Strings = z.record(z.string(), z.string())
const ClaimTemplate = z.object({
  labels: Strings,
  annotations: Strings,
  accessModes: z.array(z.string()),
  request: z.string(),
  /** The custom resource that owned the claim, such as `Cluster.postgresql.cnpg.io/db`. */
  operator: z.string().optional(),
})
export type ClaimTemplate = z.infer<typeof ClaimTemplate>

export interface ClaimName {
  readonly namespace: string
  readonly name: string
}

/** The fields that a volume and its claim must agree on. */
interface Binding {
  readonly storageClass: string
  readonly attributesClass: string
  readonly volumeMode: string
}

export interface Volume extends Binding {
  readonly name: string
  readonly resourceVersion: string
  readonly phase: string
  readonly reclaimPolicy: string
  readonly provisioned: boolean
  readonly provisioner?: string | undefined
  readonly deleting: boolean
  readonly size: string
  readonly accessModes: readonly string[]
  /** Without `uid`, the volume is reserved for a claim that has not bound it yet. */
  readonly claimRef: (ClaimName & { readonly uid: string | undefined }) | undefined
  /** The only node that can reach it. */
  readonly node: string | undefined
  /** The destination of an unfinished move. `node` is then its source. */
  readonly movingTo?: string | undefined
  readonly storage: Storage
  /** Epoch milliseconds by the API server's clock, or NaN. */
  readonly createdAt: number
  readonly phaseSince: number
  /** Absent if it is unreadable, or if the user has set `Retain` too. The volume is then left alone. */
  readonly mark: Mark | undefined
  readonly template: ClaimTemplate | undefined
}

export interface Claim extends ClaimName, Binding {
  readonly uid: string
  readonly phase: string
  readonly deleting: boolean
  readonly volumeName: string | undefined
  /** A pod owns it, as a generic ephemeral volume. */
  readonly ephemeral: boolean
  readonly template: ClaimTemplate
}

/** A merge patch for a volume. It fails with 409 if the volume has changed since it was read. */
export type VolumePatch = Readonly<Record<string, unknown>>

export function readVolume(object: KubeObject): Volume {
  const annotations = object.metadata.annotations ?? {}
  const reclaimPolicy = textAt(object, 'spec', 'persistentVolumeReclaimPolicy') ?? ''
  const [namespace, name, uid] = ['namespace', 'name', 'uid'].map((key) => textAt(object, 'spec', 'claimRef', key))
  const retainedByUser = reclaimPolicy === 'Retain' && hasForeignReclaimPolicy(object)
  return {
    ...readBinding(object),
    name: object.metadata.name,
    resourceVersion: textAt(object, 'metadata', 'resourceVersion') ?? '',
    phase: textAt(object, 'status', 'phase') ?? '',
    reclaimPolicy,
    provisioned: 'pv.kubernetes.io/provisioned-by' in annotations,
    provisioner: annotations['pv.kubernetes.io/provisioned-by'],
    deleting: textAt(object, 'metadata', 'deletionTimestamp') !== undefined,
    size: textAt(object, 'spec', 'capacity', 'storage') ?? '',
    accessModes: listAt(object, 'spec', 'accessModes').map(String),
    claimRef: name === undefined ? undefined : { namespace: namespace ?? '', name, uid },
    node: onlyNode(object),
    storage: readStorage(object.metadata.name, object['spec']),
    createdAt: Date.parse(textAt(object, 'metadata', 'creationTimestamp') ?? ''),
    phaseSince: Date.parse(textAt(object, 'status', 'lastPhaseTransitionTime') ?? ''),
    mark: retainedByUser ? undefined : Mark.safeParse(tryJson(annotations[MARK_ANNOTATION] ?? '')).data,
    template: ClaimTemplate.safeParse(tryJson(annotations[CLAIM_ANNOTATION] ?? '')).data,
  }
}

/** Annotations that describe one binding. A new claim that had them would count as bound, or as lost. */
const BINDING_ANNOTATION =
  /^(?:(?:pv|volume|volume\.beta)\.kubernetes\.io\/|kubectl\.kubernetes\.io\/last-applied-configuration$)/
/** All annotations of a volume may take 256 KiB. A claim's large ones must not make protecting it fail. */
const MAX_ANNOTATION_CHARACTERS = 4_000
const MAX_ANNOTATIONS = 30

export function readClaim(object: KubeObject): Claim {
  const { name, namespace = '', labels = {}, annotations = {} } = object.metadata
  const owners = listAt(object, 'metadata', 'ownerReferences').map((owner) => ({
    group: /^(.*)\//.exec(textAt(owner, 'apiVersion') ?? '')?.[1] ?? '',
    kind: textAt(owner, 'kind'),
    name: textAt(owner, 'name'),
    controller: valueAt(owner, 'controller') === true,
  }))
  const operator = owners.find(({ group }) => group.includes('.'))
  const copied = Object.entries(annotations).filter(
    ([key, value]) => !BINDING_ANNOTATION.test(key) && value.length <= MAX_ANNOTATION_CHARACTERS,
  )
  return {
    ...readBinding(object),
    namespace,
    name,
    uid: textAt(object, 'metadata', 'uid') ?? '',
    phase: textAt(object, 'status', 'phase') ?? '',
    deleting: textAt(object, 'metadata', 'deletionTimestamp') !== undefined,
    volumeName: textAt(object, 'spec', 'volumeName'),
    // A StatefulSet that scales down also makes a pod the owner, but its claim's name ends with the pod's.
    ephemeral: owners.some((owner) => owner.kind === 'Pod' && owner.controller && isNamedAfter(name, owner.name)),
    template: {
      labels,
      annotations: Object.fromEntries(copied.slice(0, MAX_ANNOTATIONS)),
      accessModes: listAt(object, 'spec', 'accessModes').map(String),
      request: textAt(object, 'spec', 'resources', 'requests', 'storage') ?? '',
      ...(operator && { operator: `${operator.kind}.${operator.group}/${operator.name}` }),
    },
  }
}

/** The latest of the instants that are given. */
export function later(...instants: readonly (Instant | undefined)[]): Instant | undefined {
  return instants
    .filter((one) => one !== undefined)
    .toSorted()
    .at(-1)
}

/** `namespace/name` */
export const claimPath = ({ namespace, name }: ClaimName): string => `${namespace}/${name}`

/** The claim that has bound the volume, if it still exists. */
export function claimOf({ claimRef }: Volume, claims: readonly Claim[]): Claim | undefined {
  return claims.find(({ uid }) => uid === claimRef?.uid)
}

/** True if the volume's claim is gone, and no other has been chosen for it. */
export function isReleased({ phase, claimRef }: Volume): boolean {
  return (phase === 'Released' || phase === 'Failed') && claimRef?.uid !== undefined
}

/** @param change - `null` removes an annotation, and `undefined` leaves a field as it is. */
export function volumePatch(
  { resourceVersion }: Volume,
  change: {
    readonly reclaimPolicy?: 'Retain' | 'Delete' | undefined
    readonly mark?: Mark | null | undefined
    readonly template?: ClaimTemplate | null | undefined
    readonly reserveFor?: ClaimName
  },
): VolumePatch {
  const { reclaimPolicy, mark, template, reserveFor } = change
  const annotations = {
    ...(mark !== undefined && { [MARK_ANNOTATION]: mark && JSON.stringify(mark) }),
    ...(template !== undefined && { [CLAIM_ANNOTATION]: template && JSON.stringify(template) }),
    // With this annotation, the controller would answer a lost race by offering the volume to any claim.
    ...(reserveFor && { 'pv.kubernetes.io/bound-by-controller': null }),
  }
  return {
    metadata: { resourceVersion, annotations },
    spec: {
      ...(reclaimPolicy && { persistentVolumeReclaimPolicy: reclaimPolicy }),
      ...(reserveFor && {
        claimRef: { namespace: reserveFor.namespace, name: reserveFor.name, uid: null, resourceVersion: null },
      }),
    },
  }
}

function readBinding(object: KubeObject): Binding {
  return {
    storageClass: textAt(object, 'spec', 'storageClassName') ?? '',
    attributesClass: textAt(object, 'spec', 'volumeAttributesClassName') ?? '',
    volumeMode: textAt(object, 'spec', 'volumeMode') ?? 'Filesystem',
  }
}

/** Slipway's patch makes it the field's only manager. Another one has therefore set or applied the field since. */
function hasForeignReclaimPolicy(object: KubeObject): boolean {
  return listAt(object, 'metadata', 'managedFields').some(
    (entry) =>
      textAt(entry, 'manager') !== 'slipway' &&
      valueAt(entry, 'fieldsV1', 'f:spec', 'f:persistentVolumeReclaimPolicy') !== undefined,
  )
}

export const HOST_NAME_LABEL = 'kubernetes.io/hostname'

function onlyNode(object: KubeObject): string | undefined {
  const nodes = listAt(object, 'spec', 'nodeAffinity', 'required', 'nodeSelectorTerms').map((term) => {
    const [only, ...others] = listAt(term, 'matchExpressions').flatMap((expression) =>
      textAt(expression, 'key') === HOST_NAME_LABEL && textAt(expression, 'operator') === 'In'
        ? listAt(expression, 'values')
        : [],
    )
    return others.length === 0 && typeof only === 'string' ? only : undefined
  })
  return new Set(nodes).size === 1 ? nodes[0] : undefined
}

export function textAt(value: unknown, ...path: readonly string[]): string | undefined {
  const found = valueAt(value, ...path)
  return typeof found === 'string' && found !== '' ? found : undefined
}

function isNamedAfter(claim: string, pod: string | undefined): boolean {
  return claim.startsWith(`${pod}-`) && !claim.endsWith(`-${pod}`)
}
