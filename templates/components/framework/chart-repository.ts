import type { Advisory } from '../../../src/core/model/blueprint.ts'
import type { ClusterSpec } from '../../../src/core/spec/cluster-spec.ts'
import type { UserChart } from '../../../src/core/spec/document/charts.ts'

/** Reports entries of `spec.charts` whose `repository` is the URL of a chart, or of a page about it. */
export function repositoryAdvisories({ charts = {} }: ClusterSpec): readonly Advisory[] {
  return Object.entries(charts).flatMap(([release, chart]) => {
    const found = chart.repository.startsWith('oci://') ? checkRegistry(release, chart) : checkIndex(chart)
    if (found === undefined) return []
    const what = `\`charts.${release}.repository\` ${found.what}`
    return [{ ...found, what, path: ['spec', 'charts', release, 'repository'] }]
  })
}

/** For a URL from which no engine can install anything. */
const code = 'spec.chart-repository'

/** The path segment under which most registries keep charts, such as `charts` or `helm-charts`. */
const CHART_DIRECTORY = /(?:^|-)(?:charts?|helm)$/

/** Engines append the chart's name to the path, while `helm install` and OCIRepository take the whole path. */
function checkRegistry(release: string, { repository, chart }: UserChart): Advisory | undefined {
  if (/^oci:\/\/https?:\/\//.test(repository))
    return { code, what: 'has two schemes', remedy: 'Keep `oci://` for a registry, or the other for a Helm repository' }
  const path = repository.split('/').slice(3)
  const [last = '', parent = ''] = path.toReversed()
  const [name = '', tag] = last.split(/[:@]/)
  if (tag !== undefined)
    return {
      code,
      what: 'ends with a tag or a digest',
      remedy: `Remove \`/${last}\` from it, and set \`chart: ${name}\` and \`version\``,
    }
  // Only a warning, because a mirror may replace the path.
  if (/[A-Z]/.test(path.join('/')))
    return { what: 'has capital letters, which an OCI path cannot have', remedy: 'Write the path in lower case' }
  const endsWithChart = name === (chart ?? release)
  const endsWithOtherChart =
    chart === undefined && name !== '' && CHART_DIRECTORY.test(parent) && !CHART_DIRECTORY.test(name)
  if (!endsWithChart && !endsWithOtherChart) return undefined
  // Only a warning, because some charts do have such a path, such as public.ecr.aws/karpenter/karpenter.
  return {
    what: `seems to end with the chart's name, so the engine would pull \`${[...path, chart ?? release].join('/')}\``,
    remedy: `Remove \`/${name}\` from it${endsWithChart ? '' : ` and set \`chart: ${name}\``}. If that path is right, end the URL with a slash`,
  }
}

const KNOWN_REGISTRY =
  /^https?:\/\/(?:ghcr\.io|(?:registry-1\.)?docker\.io|quay\.io|registry\.k8s\.io|public\.ecr\.aws)\//

/** Engines append `/index.yaml` to the URL. */
function checkIndex({ repository }: UserChart): Advisory | undefined {
  if (repository.endsWith('/index.yaml'))
    return { code, what: 'names the index file', remedy: 'Remove `/index.yaml` from it' }
  const remedy = 'Use the URL that the chart gives for `helm repo add`'
  if (/\.(?:tgz|tar\.gz)$/.test(repository)) return { code, what: 'names a chart archive', remedy }
  if (KNOWN_REGISTRY.test(repository))
    return { what: 'is an OCI registry, which has no `index.yaml`', remedy: 'Start it with `oci://`' }
  const isPage = /^https?:\/\/(?:artifacthub\.io\/packages\/|github\.com\/[^/]+\/[^/]+(?:\/?$|\/(?:tree|blob)\/))/.test(
    repository,
  )
  // Only a warning, because a mirror may serve an index for it.
  return isPage ? { what: 'is a web page and not a Helm repository', remedy } : undefined
}
