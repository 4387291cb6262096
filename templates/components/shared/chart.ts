import { minorOf } from '../../../src/core/catalog/catalog.ts'
import { compareVersions } from '../../../src/core/catalog/known-faults.ts'
import type { Advisory } from '../../../src/core/model/blueprint.ts'
import type { ClusterSpec } from '../../../src/core/spec/cluster-spec.ts'

/** A Helm chart, pinned to the newest version whose values the component's template is written for. */
export interface Chart {
  readonly name: string
  readonly repository: string
  readonly version: string
  /** The oldest version that takes the template's values. Defaults to the first of the pinned version's series. */
  readonly minimum?: string
  /** True if the pinned version nearly fills a Fleet bundle, which holds the whole chart in one object. */
  readonly fillsFleetBundle?: boolean
  /** A higher minimum for some Kubernetes minors. */
  readonly minimumOnKubernetes?: Readonly<Record<string, string>>
}

/**
 * Resolves a requested chart version. Returns `undefined` unless it is exact and in the pinned version's series (the
 * same major, or the same minor below 1.0) or a later one.
 */
export function chartVersion({ version: pinned }: Chart, requested: string | undefined): string | undefined {
  if (requested === undefined) return pinned
  const version = plain(requested)
  if (version.split('.').length !== 3 || compareVersions(version, firstOfSeries(pinned)) < 0) return undefined
  return pinned.startsWith('v') ? `v${version}` : version
}

export function minimumVersion(chart: Chart, { kubernetes }: Pick<ClusterSpec, 'kubernetes'>): string {
  return (
    chart.minimumOnKubernetes?.[minorOf(kubernetes?.version ?? '')] ?? chart.minimum ?? firstOfSeries(chart.version)
  )
}

/** Reports a version below the chart's minimum, or in a newer series than the pinned one. */
export function versionAdvisory(
  spec: ClusterSpec,
  name: string,
  chart: Chart,
  requested: string,
): Advisory | undefined {
  const field = `\`components.${name}.version\``
  const minimum = minimumVersion(chart, spec)
  if (compareVersions(requested, minimum) < 0)
    return {
      what: `Chart ${chart.name} ${requested} is older than ${minimum}, the first version that works with this cluster's settings`,
      remedy: `Remove ${field}, or set it to ${minimum} or later`,
      code: 'compat.chart-version',
      path: ['spec', 'components', name, 'version'],
    }
  if (
    chart.fillsFleetBundle === true &&
    spec.gitops.engine === 'fleet' &&
    compareVersions(requested, chart.version) > 0
  )
    return {
      what: `Chart ${chart.name} ${requested} is untested, and may not fit in a Fleet bundle, which etcd limits to 1.5 MiB`,
      remedy: `If Fleet reports "request is too large", remove ${field}`,
    }
  if (compareVersions(firstOfSeries(requested), firstOfSeries(chart.version)) <= 0) return undefined
  return {
    what: `Chart ${chart.name} ${requested} is untested, and may take different values than ${chart.version}`,
    remedy: `Read its upgrade notes, and adjust \`components.${name}.values\` if needed`,
  }
}

const plain = (version: string): string => version.replace(/^v/, '')

function firstOfSeries(version: string): string {
  const [major = '', minor = ''] = plain(version).split('.')
  return major === '0' ? `0.${minor}.0` : `${major}.0.0`
}
