// Stored facts leave out both what was not found and what could not be read. Decisions tell them apart through this view.
import { count } from '../../base/count.ts'
import { formatMinute } from '../../base/instant.ts'
import { ifPresent, type Observed } from '../../base/observed.ts'
import { getOwn } from '../../base/records.ts'
import type { Facts, HostFacts, KubernetesFacts, LastSeen, MachineFacts } from '../facts.ts'

/**
 * The facts as planning rules receive them. The type hides the fields whose absence is ambiguous, so that a rule has to
 * read them through the functions of this file.
 */
export interface PlanFacts extends Omit<Facts, 'kubernetes' | 'apiSilent' | 'apiError' | 'lastSeen' | 'machines'> {
  readonly machines: Readonly<Record<string, Omit<MachineFacts, 'host'>>>
}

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

export function apiResponds(facts: Facts): boolean {
  return observeCluster(facts).state === 'present'
}

/**
 * The state of the cluster, or `undefined` if there is none.
 * @param ifUnknown - `last-seen` suits rejections and notes, which may be outdated. `as-new` suits the steps of a first
 *   build, which detect what is already done. The planner adds none of those while a running cluster is unreachable.
 */
export function clusterOr(facts: Facts, ifUnknown: 'last-seen' | 'as-new'): KubernetesFacts | undefined {
  const lastSeen = ifUnknown === 'last-seen' ? apiOutage(facts)?.lastSeen?.kubernetes : undefined
  return ifPresent(observeCluster(facts)) ?? lastSeen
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

/** The runner tried to inspect a host, and could not log in or become root. */
interface HostOutage extends Pick<HostFacts, 'lastSeenAt' | 'loginRefused' | 'sudoProblem'> {
  readonly kind: 'unreachable'
}

/** `absent` means that there is no host to log in to: the VM is missing, or this runner has never seen it boot. */
export type ObservedHost = Observed<HostFacts, HostOutage | { readonly kind: 'not-inspected' }>

export function observeHost(facts: Pick<Facts, 'machines'>, machine: string): ObservedHost {
  const observed = getOwn(facts.machines, machine)
  if (observed === undefined) return { state: 'unknown', reason: { kind: 'not-inspected' } }
  const { host } = observed
  if (host === undefined) return { state: 'absent' }
  return host.reachable
    ? { state: 'present', value: host }
    : { state: 'unknown', reason: { ...host, kind: 'unreachable' } }
}

export function hostOutage(host: ObservedHost): HostOutage | undefined {
  return host.state === 'unknown' && host.reason.kind === 'unreachable' ? host.reason : undefined
}
