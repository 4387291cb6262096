// Stored facts leave out both what was not found and what could not be read. Decisions tell them apart through this view.
import { count } from '../../base/count.ts'
import { formatMinute } from '../../base/instant.ts'
import type { Observed } from '../../base/observed.ts'
import type { Facts, KubernetesFacts, LastSeen } from '../facts.ts'

/** The cluster exists or existed, but the runner could not read its API. */
export interface ApiOutage {
  readonly kind: 'unreachable'
  readonly error: string | undefined
  /** `undefined` if this runner has never read the API, or no control plane is left. */
  readonly lastSeen: LastSeen | undefined
}

/** `absent` means that a runner looked, and found neither credentials nor a host that has joined. */
export function observeCluster(
  facts: Facts,
): Observed<KubernetesFacts, ApiOutage | { readonly kind: 'not-inspected' }> {
  if (facts.kubernetes !== undefined) return { state: 'present', value: facts.kubernetes }
  if (facts.apiSilent === true)
    return { state: 'unknown', reason: { kind: 'unreachable', error: facts.apiError, lastSeen: facts.lastSeen } }
  const isInspected = facts.runner !== '' && facts.detached === undefined
  return isInspected ? { state: 'absent' } : { state: 'unknown', reason: { kind: 'not-inspected' } }
}

export function apiOutage(facts: Facts): ApiOutage | undefined {
  const cluster = observeCluster(facts)
  return cluster.state === 'unknown' && cluster.reason.kind === 'unreachable' ? cluster.reason : undefined
}

/** True if the cluster is known to have been created, whether or not its API responds. */
export function wasCreated(facts: Facts): boolean {
  return observeCluster(facts).state === 'present' || apiOutage(facts) !== undefined
}

/** Such as `last seen at 2026-10-01 12:00 UTC, with 3 of 3 nodes Ready`. */
export function describeLastSeen({ at, kubernetes }: LastSeen): string {
  const nodes = Object.values(kubernetes.nodes)
  const ready = nodes.filter((node) => node.ready).length
  return `last seen at ${formatMinute(at)}, with ${ready} of ${count(nodes.length, 'node')} Ready`
}
