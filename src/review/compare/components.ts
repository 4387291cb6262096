import { describeUninstall } from '../../../templates/components/framework/uninstall.ts'
import { componentCharts, componentsOf, settingNotesOf } from '../../../templates/components/index.ts'
import { unprotectedRemovals } from '../../blueprint/removals.ts'
import { canonical } from '../../core/base/canonical.ts'
import type { DataLoss, ManifestChanges } from '../../core/gitops/manifest-review.ts'
import { possibleLoss } from './changes.ts'
import { chartRisk } from '../resolver/charts/chart-values.ts'
import type { ChartUse } from '../resolver/model.ts'
import type { Component } from '../../core/model/component.ts'
import type { ClusterSpec } from '../../core/spec/cluster-spec.ts'
import { type Bundle, ownsBundle } from '../../core/model/bundle.ts'

/**
 * What the engine does to components and `charts` entries as soon as a change of the spec is merged.
 * @param units - The committed files that decide what happens to the removed components.
 */
export function compareComponents(
  before: ClusterSpec | undefined,
  after: ClusterSpec | undefined,
  file: string,
  units: Bundle,
): Pick<ManifestChanges, 'losses' | 'notes'> {
  if (before === undefined || after === undefined || before === after || after.lifecycle === 'destroy')
    return { losses: [], notes: [] }
  if (!ownsBundle(after)) return { losses: [], notes: [] }
  const remaining = new Map(componentsOf(after).map((component) => [component.name, component]))
  const installed = componentsOf(before).filter(({ owner }) => owner === 'engine')
  const losses = installed.flatMap((component) =>
    chartLoss(component, remaining.get(component.name), file, Object.hasOwn(before.charts ?? {}, component.name)),
  )
  // Components with data are rendered with the engine's no-prune settings, which an older bundle may lack.
  const unprotected = unprotectedRemovals(before, after, units)
  const notes = installed
    .filter(({ name }) => !remaining.has(name))
    .map(({ name, stateful }) => {
      if (unprotected.includes(name))
        return `The component \`${name}\` cannot be removed yet: its committed bundle does not stop the engine from uninstalling it. Merge the output of \`slipway render\` first`
      return stateful
        ? `The component \`${name}\` is removed from the bundle, but keeps running with its data`
        : describeUninstall(name, before.gitops.engine)
    })
  if (canonical(before.mirrors.charts) !== canonical(after.mirrors.charts))
    notes.push('`mirrors.charts` changes: the engine switches to the new chart source on merge, without approval')
  return { losses, notes: [...notes, ...settingNotesOf(before, after)] }
}

/** What a user's chart stores is unknown, so it is treated like a HelmRelease among the user's manifests. */
function chartLoss(
  before: Component,
  after: Component | undefined,
  file: string,
  isUsers: boolean,
): readonly DataLoss[] {
  const release = { kind: 'Helm release', name: `${before.namespace}/${before.name}`, file }
  const old = chartUse(before, isUsers)
  if (after === undefined) {
    if (before.stateful) return []
    const detail = "with the release's objects, including volume claims"
    if (isUsers) return [{ ...possibleLoss({ ...release, detail }, 'removed'), certain: true }]
    // Slipway's own values give such a chart no claim, but the user's can.
    if (old === undefined || chartRisk(old, { ...old, values: [] }) === undefined) return []
    return [
      possibleLoss({ ...release, detail: 'its `values` add a volume claim, which goes with the release' }, 'removed'),
    ]
  }
  const now = chartUse(after, isUsers)
  const detail = old && now && chartRisk(old, now)
  return detail === undefined ? [] : [possibleLoss({ ...release, detail }, [detail, now?.chart, now?.namespace])]
}

/** The releases of a spec's components and `charts` entries. */
export function componentChartUses(spec: ClusterSpec): readonly ChartUse[] {
  return componentsOf(spec).flatMap((one) => chartUse(one, Object.hasOwn(spec.charts ?? {}, one.name)) ?? [])
}

function chartUse({ name, namespace, source, stateful }: Component, isUsers: boolean): ChartUse | undefined {
  if (source.from !== 'chart') return undefined
  return {
    chart: source.chart,
    origin: source.repository,
    releaseName: name,
    namespace,
    // That depends on the engine, and Argo CD prunes in spite of Helm's mark.
    installedByHelm: false,
    stateless: !isUsers && !stateful,
    values: [source.values],
    unread: [],
  }
}

/** True for one of Slipway's own components that stores no data, or that the spec no longer has. */
export function isStatelessComponent(name: string, spec: ClusterSpec | undefined): boolean {
  if (spec === undefined || Object.hasOwn(spec.charts ?? {}, name)) return false
  const component = componentsOf(spec).find((one) => one.name === name)
  // A removed component with data is not pruned.
  if (component === undefined) return componentCharts.some((one) => one.name === name)
  return !component.stateful && component.source.from !== 'path'
}
