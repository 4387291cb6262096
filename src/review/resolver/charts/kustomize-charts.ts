// The `helmCharts` of a kustomization, as releases. Kustomize is never run, so whatever it does beyond calling helm makes
// a render an approximation.
// @see kubernetes-sigs/kustomize, api/internal/builtins/HelmChartInflationGenerator.go
import { digest } from '../../../core/base/canonical.ts'
import { childPath, joinPath } from '../../../core/base/paths.ts'
import { isRecord, isSet, textAt, textsAt, valueAt } from '../../../core/base/records.ts'
import { type ChartLocation, repositoryChart } from '../../../core/model/previews/chart-release.ts'
import { type Build, type ChartUse, type DirectoryRelease, type Kustomization, unresolvedBuild } from '../model.ts'
import type { ManifestReader } from '../reader.ts'
import {
  capabilitiesIn,
  chartIdentity,
  concatLayers,
  inlineValues,
  type ValueLayers,
  valuesInFile,
  withoutFaults,
} from './chart-sources.ts'
import { localLocation, unknownLocation } from './locations.ts'

/** The fields of an entry that a render follows exactly. Argo CD may override `kubeVersion` and `apiVersions`. */
const EXACT_FIELDS: ReadonlySet<string> = new Set(
  `name repo version releaseName namespace valuesFile valuesInline valuesMerge additionalValuesFiles includeCRDs
  skipHooks skipTests debug`.split(/\s+/),
)

export function kustomizeChart(reader: ManifestReader, at: Kustomization, entry: unknown, line: number): Build {
  const home = joinPath(at.directory, textAt(at.fields, 'helmGlobals', 'chartHome') || 'charts')
  const chart = chartUse(reader, at.directory, home, entry)
  const hasOtherFields = isRecord(entry) && Object.keys(entry).some((key) => !EXACT_FIELDS.has(key))
  const installs: DirectoryRelease = {
    use: chart,
    source: locationOf(reader, home, entry),
    skipped: [
      ...(chart.namespace === '' || hasOtherFields ? (['helmCharts'] as const) : []),
      ...(isMergedAsByHelm(reader, at.directory, entry) ? [] : (['valuesInline'] as const)),
    ],
    kustomize: {
      includesCrds: valueAt(entry, 'includeCRDs') === true,
      skipsHooks: valueAt(entry, 'skipHooks') === true,
      ...capabilitiesIn(entry),
    },
  }
  const [scope, revision] = [[chart.releaseName, chart.namespace], digest([entry, chart])]
  return unresolvedBuild({ reason: 'chart', name: chart.chart, file: at.file, line, revision, scope, chart, installs })
}

/** Inline values win, unless `valuesMerge` says otherwise. */
function chartUse(reader: ManifestReader, directory: string, home: string | undefined, entry: unknown): ChartUse {
  const read = (path: string): ValueLayers => {
    const layers = valuesInFile(reader, directory, path)
    // A file in the chart's directory may come with the download.
    return (joinPath(directory, path) ?? '').startsWith(`${home}/`) ? withoutFaults(layers) : layers
  }
  const inline = inlineValues(valueAt(entry, 'valuesInline'))
  const merge = isSet(Object.keys(inline.values[0] ?? {})) ? textAt(entry, 'valuesMerge') : ''
  const name = merge === 'replace' ? '' : textAt(entry, 'valuesFile')
  const file = name === '' ? [] : [read(name)]
  return {
    ...chartIdentity(textAt(entry, 'repo'), textAt(entry, 'name')),
    releaseName: textAt(entry, 'releaseName') || 'release-name',
    namespace: textAt(entry, 'namespace'),
    installedByHelm: false,
    ...concatLayers([
      ...(merge === 'merge' ? [inline, ...file] : [...file, inline]),
      ...textsAt(entry, 'additionalValuesFiles').map(read),
    ]),
  }
}

/** A chart that is already in its directory is not downloaded. */
function locationOf(reader: ManifestReader, home: string | undefined, entry: unknown): ChartLocation {
  const [name, repository, version] = [textAt(entry, 'name'), textAt(entry, 'repo'), textAt(entry, 'version')]
  const relative = repository !== '' && version !== '' ? `${name}-${version}/${name}` : name
  const directory = home === undefined ? undefined : joinPath(home, relative)
  if (directory !== undefined && reader.isFile(childPath(directory, 'Chart.yaml')))
    return localLocation(reader, directory)
  return repository.includes('://') ? repositoryChart(repository, name, version) : unknownLocation(entry)
}

const hasNull = (value: unknown): boolean =>
  value === null || (typeof value === 'object' && Object.values(value).some(hasNull))

/**
 * Kustomize merges `valuesInline` into the file of values itself, or else into the chart's defaults. It drops `null`, and
 * reads the file as YAML 1.2, in which `no` is a string.
 */
function isMergedAsByHelm(reader: ManifestReader, directory: string, entry: unknown): boolean {
  const [inline, merge, file] = [
    valueAt(entry, 'valuesInline'),
    textAt(entry, 'valuesMerge'),
    textAt(entry, 'valuesFile'),
  ]
  if (!isRecord(inline) || Object.keys(inline).length === 0 || merge === 'replace') return true
  if (hasNull(inline) || file === '') return !hasNull(inline) && merge !== 'merge'
  const { documents } = reader.parse(reader.text(joinPath(directory, file) ?? '') ?? '')
  return documents.length <= 1 && documents.every(({ value, yaml11 }) => !yaml11 && !hasNull(value))
}

/** The settings of a kustomization that may change what a chart has rendered. */
const TRANSFORMERS = `patches patchesStrategicMerge patchesJson6902 namePrefix nameSuffix labels commonLabels
  commonAnnotations images imageTags replicas transformers replacements vars`.split(/\s+/)

/** Records what a kustomization, or an Application's `kustomize` section, does to the charts below it. */
export function transformCharts(build: Build, fields: unknown): Build {
  if (!build.unresolved.some(({ installs }) => installs?.kustomize !== undefined)) return build
  const namespace = textAt(fields, 'namespace')
  const isTransformed = TRANSFORMERS.some((field) => isSet(valueAt(fields, field)))
  const unresolved = build.unresolved.map((input) => {
    if (input.installs?.kustomize === undefined) return input
    const { use, skipped, kustomize } = input.installs
    const isMoved = namespace !== '' && namespace !== use.namespace
    const installs: DirectoryRelease = {
      ...input.installs,
      use: isMoved ? { ...use, namespace } : use,
      skipped: isTransformed || isMoved ? [...new Set([...skipped, 'kustomize' as const])] : skipped,
      kustomize: { ...kustomize, ...capabilitiesIn(fields) },
    }
    return { ...input, installs }
  })
  return { ...build, unresolved }
}
