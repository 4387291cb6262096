import { mirrored } from '../../src/core/mirror.ts'
import type { Component, KubeObject, Credential } from '../../src/core/model/component.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { type Chart, chartVersion } from './shared/chart.ts'

interface Part {
  readonly name: string
  readonly namespace: string
  readonly waitsFor?: readonly string[]
  /** Keeps data, so that an engine never deletes it by itself. */
  readonly stateful?: boolean
  readonly credentials?: readonly Credential[]
}

/** A chart that the GitOps engine installs, from the site's mirror where it has one. */
export function engineChart(
  { mirrors }: Pick<ClusterSpec, 'mirrors'>,
  chart: Chart,
  part: Part & { readonly version: string | undefined; readonly values: Readonly<Record<string, unknown>> },
): Component {
  return component(part, {
    from: 'chart',
    repository: mirrored(chart.repository, mirrors.charts),
    chart: chart.name,
    version: chartVersion(chart, part.version) ?? chart.version,
    values: part.values,
  })
}

/** Objects of our own that the GitOps engine applies. */
export function engineObjects(part: Part & { readonly version: string; readonly objects: readonly KubeObject[] }) {
  return component(part, { from: 'objects', version: part.version, objects: part.objects })
}

function component(part: Part, source: Component['source']): Component {
  const { name, namespace, waitsFor = [], stateful = false, credentials = [] } = part
  return {
    name,
    namespace,
    source,
    waitsFor,
    owner: 'engine',
    stateful,
    secrets: credentials.map(({ secret }) => secret),
    ...(credentials.length === 0 ? {} : { credentials }),
  }
}
