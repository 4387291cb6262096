import { byCodeUnit } from '../base/order.ts'
import { records, text, valueAt } from '../base/records.ts'
import type { KubeObject } from '../model/component.ts'
import { statusOf } from '../model/conditions.ts'
import { type AppHealth, HEALTH_LIMITS } from '../model/health.ts'
import { workloadHealth } from './workload.ts'

/** A cluster's workloads. `pods` is absent if they or the ReplicaSets could not be listed. */
export interface Workloads {
  readonly workloads: readonly KubeObject[]
  readonly replicaSets: readonly KubeObject[]
  readonly pods: readonly KubeObject[] | undefined
}

/** What Slipway installs: the namespaces of its components, and the names of their engine objects. */
export interface Platform {
  readonly namespaces: ReadonlySet<string>
  readonly units: ReadonlySet<string>
}

/** Those of the GitOps engines, whose workloads often apply themselves. */
const ENGINE_NAMESPACE = /^(?:flux-system|argocd|cattle-[a-z-]*system|fleet-system)$/

/**
 * True for a workload outside the namespaces of Kubernetes and the components. Inside them, it must have been applied by
 * one of the user's own Flux or Argo CD objects.
 */
export function isApp(workload: KubeObject, platform: Platform): boolean {
  const { namespace = '' } = workload.metadata
  if (ENGINE_NAMESPACE.test(namespace)) return false
  if (namespace !== 'kube-system' && !platform.namespaces.has(namespace)) return true
  const unit = applyingUnit(workload)
  return unit !== undefined && !platform.units.has(unit)
}

/** The name of the Flux or Argo CD object that applied a workload. */
export function applyingUnit({ metadata: { labels = {}, annotations = {} } }: KubeObject): string | undefined {
  return (
    labels['helm.toolkit.fluxcd.io/name'] ??
    labels['kustomize.toolkit.fluxcd.io/name'] ??
    annotations['argocd.argoproj.io/tracking-id']?.split(':')[0]
  )
}

const clip = (value: string): string => value.slice(0, HEALTH_LIMITS.text)

/**
 * Returns a function that summarizes a workload. Messages stay out, because they can quote a log or a Secret.
 * @param now - Epoch milliseconds.
 */
export function workloadSummarizer(
  { replicaSets, pods }: Workloads,
  now: number,
): (workload: KubeObject) => Omit<AppHealth, 'urls'> {
  const byNamespace = (objects: readonly KubeObject[]) => Map.groupBy(objects, ({ metadata }) => metadata.namespace)
  const [setsIn, podsIn] = [byNamespace(replicaSets), byNamespace(pods ?? [])]
  return (workload) => {
    const { namespace, name } = workload.metadata
    const observed = { workload, replicaSets: setsIn.get(namespace) ?? [], pods: podsIn.get(namespace) ?? [] }
    const { symptom, ready, desired, newestPodAt = '' } = workloadHealth(observed, now)
    const status = statusOf(workload)
    const containers = records(valueAt(workload, 'spec', 'template', 'spec', 'containers'))
    const hasLasted =
      symptom !== undefined && (symptom.graceMs === 0 || now - Date.parse(newestPodAt) > symptom.graceMs)
    const unhealthy = hasLasted ? 'failed' : 'degraded'
    const settled = desired === 0 ? 'stopped' : 'healthy'
    return {
      kind: workload.kind,
      namespace: namespace ?? '',
      name,
      state: symptom === undefined ? settled : unhealthy,
      ...(symptom && { reason: clip(symptom.reason) }),
      ready: pods === undefined ? Number(status['numberReady'] ?? status['readyReplicas'] ?? 0) : ready,
      desired,
      images: [...new Set(containers.map(({ image }) => clip(text(image))))].slice(0, HEALTH_LIMITS.perApp),
    }
  }
}

const URGENCY: Readonly<Record<AppHealth['state'], number>> = { failed: 0, degraded: 1, healthy: 2, stopped: 2 }

/** The apps within the limits of {@link HEALTH_LIMITS}, the unhealthy ones first. */
export function listApps(
  apps: readonly KubeObject[],
  summarize: ReturnType<typeof workloadSummarizer>,
  urlsOf: ((workload: KubeObject) => readonly string[]) | undefined,
): readonly AppHealth[] {
  const urls = (workload: KubeObject) => urlsOf && { urls: urlsOf(workload).slice(0, HEALTH_LIMITS.perApp).map(clip) }
  return apps
    .map((workload) => ({ ...summarize(workload), ...urls(workload) }))
    .sort(
      (a, b) =>
        URGENCY[a.state] - URGENCY[b.state] || byCodeUnit(a.namespace, b.namespace) || byCodeUnit(a.name, b.name),
    )
    .slice(0, HEALTH_LIMITS.apps)
}

/** For example `1/2 ready, CrashLoopBackOff`. */
export function describeReadiness({ state, ready, desired, reason }: Omit<AppHealth, 'urls'>): string {
  if (state === 'stopped') return 'scaled to zero'
  return `${ready}/${desired} ready${reason === undefined || reason === 'NotReady' ? '' : `, ${reason}`}`
}

/** Shortens a digest to what tells two apart. */
export const shortImage = (image: string): string => image.replace(/@sha256:([0-9a-f]{8})[0-9a-f]+$/, '@$1')

/** Components that only carry the user's directories and namespaces. They are worth a row only while they fail. */
export const isCarrier = (component: string): boolean => ['apps', 'namespaces', 'secrets'].includes(component)
