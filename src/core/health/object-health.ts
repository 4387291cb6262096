import { MINUTE_MS } from '../base/duration.ts'
import { type Fields, getOwn, listAt, records, text, textAt, valueAt } from '../base/records.ts'
import type { KubeObject } from '../model/component.ts'
import { messageField } from '../model/conditions.ts'
import type { ScopeObject, Symptom, UnprovenReason } from '../model/rollout.ts'
import { reasonCode, RETRIED_MS } from './apply-error.ts'
import { cannotStart, NOT_READY_MS, UNSCHEDULABLE_MS } from './workload.ts'

/** The state of a changed object that is no workload. Without a symptom or `unproven`, it works. */
export interface ObjectHealth {
  readonly object: string
  readonly symptom?: Symptom | undefined
  /** When the symptom began, in epoch milliseconds, if the object records that. */
  readonly since?: number | undefined
  readonly unproven?: UnprovenReason | undefined
  /** No controller will report anything else about it, so it needs no settling time. */
  readonly isFinal?: boolean | undefined
}

type Health = Omit<ObjectHealth, 'object' | 'symptom'> & { readonly symptom?: Omit<Symptom, 'object'> | undefined }

/** A load balancer has an address, and a gateway has accepted a route, within seconds unless it is being installed too. */
const NETWORK_MS = 5 * MINUTE_MS

/** The built-in kinds that report their health in a way of their own, by `apiVersion` and kind. */
const BUILT_IN: Readonly<Record<string, (live: KubeObject, related: readonly KubeObject[]) => Health>> = {
  'batch/v1 Job': jobHealth,
  'v1 Pod': podHealth,
  'v1 PersistentVolumeClaim': claimHealth,
  'v1 Service': serviceHealth,
}

/** The other kinds of these groups have no status, or none that every controller writes, as with an Ingress. */
const BUILT_IN_GROUP =
  /^(?:[^./]+\/)?v\w+$|^(?:rbac\.authorization|networking|storage|scheduling|node|admissionregistration|apiextensions)\.k8s\.io\//

/** True if {@link objectHealth} may learn something from reading the object. It never does from a Secret. */
export function reportsHealth({ apiVersion, kind }: Pick<ScopeObject, 'apiVersion' | 'kind'>): boolean {
  return (
    apiVersion !== undefined && (Object.hasOwn(BUILT_IN, `${apiVersion} ${kind}`) || !BUILT_IN_GROUP.test(apiVersion))
  )
}

/** @param related - A Job's pods, or a claim's StorageClass. */
export function objectHealth(object: string, live: KubeObject, related: readonly KubeObject[]): ObjectHealth {
  const { symptom, ...rest } = (getOwn(BUILT_IN, `${live.apiVersion} ${live.kind}`) ?? conventionalHealth)(
    live,
    related,
  )
  return { object, symptom: symptom && { object, ...symptom }, ...rest }
}

/** Epoch milliseconds of the timestamp at a path. */
export function timeAt(value: unknown, ...path: readonly string[]): number | undefined {
  return Date.parse(textAt(value, ...path)) || undefined
}

const waitingFor = (reason: string, graceMs: number): Health => ({ symptom: { reason, graceMs } })

function reported(condition: Fields, graceMs: number): Health {
  const reason = reasonCode(text(condition['reason']) || `Not${text(condition['type'])}`)
  const symptom = { reason, ...messageField(text(condition['message'])), graceMs }
  return { symptom, since: timeAt(condition, 'lastTransitionTime') }
}

/**
 * The conditions that speak against an object, with their grace periods. The first match wins. `Ready=False` cannot tell
 * slow from broken, so it has the deadline of a workload.
 * @see kubernetes-sigs/cli-utils, pkg/kstatus/status (checkGenericProperties, checkReadyCondition)
 */
const BAD_CONDITIONS: readonly (readonly [type: string, status: string, graceMs: number])[] = [
  // A source of the same commit may be about to arrive.
  ['Stalled', 'True', RETRIED_MS],
  ['Ready', 'False', NOT_READY_MS],
  ['Ready', 'Unknown', NOT_READY_MS],
  ['Reconciling', 'True', NOT_READY_MS],
  // The Gateway API's, for routes, gateways and policies.
  ['Accepted', 'False', NETWORK_MS],
  ['ResolvedRefs', 'False', NETWORK_MS],
  ['Programmed', 'False', NETWORK_MS],
]

/** The usual fields of a spec that turn a resource off. It is then not ready on purpose. */
const TURNED_OFF = {
  suspend: true,
  suspended: true,
  paused: true,
  stopped: true,
  running: false,
  replicas: 0,
  runStrategy: 'Halted',
}

function conventionalHealth(live: KubeObject): Health {
  if (Object.entries(TURNED_OFF).some(([field, off]) => valueAt(live, 'spec', field) === off))
    return { unproven: 'OnlyApplied' }
  const status = live['status']
  // A route has conditions for each gateway that it attaches to.
  const conditions = [status, ...listAt(status, 'parents'), ...listAt(status, 'ancestors')]
    .flatMap((holder) => records(valueAt(holder, 'conditions')))
    .filter((one) => BAD_CONDITIONS.some(([type]) => one['type'] === type))
  const isStale = (holder: unknown): boolean => {
    const observed = valueAt(holder, 'observedGeneration')
    return typeof observed === 'number' && observed > 0 && observed < Number(valueAt(live, 'metadata', 'generation'))
  }
  // Flux's controllers advance the generation of the whole status only on success.
  const current = conditions.filter((one) => !isStale(one['observedGeneration'] === undefined ? status : one))
  for (const [type, bad, graceMs] of BAD_CONDITIONS) {
    const condition = current.find((one) => one['type'] === type && one['status'] === bad)
    if (condition !== undefined) return reported(condition, graceMs)
  }
  if (current.some((one) => one['status'] === 'True' && (one['type'] === 'Ready' || one['type'] === 'Accepted')))
    return {}
  const isBehind = isStale(status) || current.length < conditions.length
  return isBehind ? waitingFor('NotObserved', NOT_READY_MS) : { unproven: 'OnlyApplied' }
}

/** A Job has its own `backoffLimit` and deadline, but neither counts a pod that never starts. */
function jobHealth(live: KubeObject, pods: readonly KubeObject[]): Health {
  const conditions = records(valueAt(live, 'status', 'conditions')).filter(({ status }) => status === 'True')
  const failed = conditions.find(({ type }) => type === 'Failed' || type === 'FailureTarget')
  if (failed !== undefined) return reported(failed, 0)
  if (conditions.some(({ type }) => type === 'Complete')) return { isFinal: true }
  if (valueAt(live, 'spec', 'suspend') === true) return { unproven: 'OnlyApplied', isFinal: true }
  const symptom = cannotStart(pods) ?? { reason: 'NotComplete', graceMs: Infinity }
  return { symptom, since: timeAt(live, 'metadata', 'creationTimestamp') }
}

function podHealth(live: KubeObject): Health {
  if (textAt(live, 'status', 'phase') === 'Succeeded') return { isFinal: true }
  const health = conventionalHealth(live)
  return health.unproven === undefined ? health : waitingFor('NotReady', NOT_READY_MS)
}

function claimHealth(live: KubeObject, [storageClass]: readonly KubeObject[]): Health {
  const phase = textAt(live, 'status', 'phase')
  if (phase === 'Bound') return { isFinal: true }
  const hasPod = live.metadata.annotations?.['volume.kubernetes.io/selected-node'] !== undefined
  const bindsLate = textAt(storageClass, 'volumeBindingMode') === 'WaitForFirstConsumer'
  if (phase !== 'Lost' && bindsLate && !hasPod) return { unproven: 'OnlyApplied' }
  return { ...waitingFor('ClaimNotBound', UNSCHEDULABLE_MS), since: timeAt(live, 'metadata', 'creationTimestamp') }
}

function serviceHealth(live: KubeObject): Health {
  if (textAt(live, 'spec', 'type') !== 'LoadBalancer') return { unproven: 'OnlyApplied', isFinal: true }
  return listAt(live, 'status', 'loadBalancer', 'ingress').length > 0 ? {} : waitingFor('NoAddress', NETWORK_MS)
}
