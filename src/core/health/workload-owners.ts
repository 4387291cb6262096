import type { Component, KubeObject } from '../model/component.ts'
import { applyingUnit, isApp, isCarrier, type Platform } from './apps.ts'

type Owner = Pick<Component, 'name' | 'namespace' | 'owner'>

/** Stands for Kubernetes' own workloads, such as CoreDNS and kube-proxy. */
export const KUBERNETES = { name: 'kubernetes', namespace: 'kube-system' } as const

/**
 * The names of the components whose health depends on a workload. A workload that names no component, such as one that
 * an operator created, counts for all in its namespace, or for {@link KUBERNETES} in `kube-system`.
 */
export function workloadOwners(
  workload: KubeObject,
  components: readonly Owner[],
  platform: Platform,
): readonly string[] {
  const { name, namespace, labels = {}, annotations = {} } = workload.metadata
  const neighbours = components.filter((one) => one.namespace === namespace && !isCarrier(one.name))
  // Fleet deploys every component as a Helm release of the same name.
  const unit = applyingUnit(workload) ?? annotations['meta.helm.sh/release-name']
  // The runner adds no label of its own to what it applies.
  const partOf = labels['app.kubernetes.io/part-of'] ?? name
  const installer = neighbours.find((one) => one.name === (unit ?? (one.owner === 'runner' ? partOf : undefined)))
  if (installer !== undefined) return [installer.name]

  const names = neighbours.map((one) => one.name)
  if (!isApp(workload, platform)) return namespace === KUBERNETES.namespace ? [KUBERNETES.name] : names
  const usersCharts = names.filter((one) => !platform.units.has(one))
  return unit === undefined ? usersCharts : []
}
