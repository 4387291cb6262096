import { digest } from '../../../core/base/canonical.ts'
import { type Fields, listAt, textAt, valueAt } from '../../../core/base/records.ts'
import { chartIdentity, chartMetadata, concatLayers, type ValueLayers, valuesInFile } from './chart-sources.ts'
import { mergedValues } from './chart-values.ts'
import { localLocation } from './locations.ts'
import { evaluateSyncTemplate, maySync } from './sync-templates.ts'
import { mentionsData } from '../kinds.ts'
import { type Build, type ChartUse, concatBuilds, type DirectoryRelease, unresolvedBuild } from '../model.ts'
import { childPath } from '../../../core/base/paths.ts'
import type { ManifestReader } from '../reader.ts'

export type Installation = Pick<ChartUse, 'releaseName' | 'namespace' | 'installedByHelm'> & ValueLayers

/**
 * A chart in the repository. It is not rendered, but files without template actions are read as manifests, and
 * templates that point to further directories are evaluated.
 */
export function localChart(
  reader: ManifestReader,
  directory: string,
  installation: Installation,
  bundle: Pick<DirectoryRelease, 'skipped' | 'unnamedBundle'> = { skipped: [] },
): Build {
  const file = childPath(directory, 'Chart.yaml')
  const metadata = chartMetadata(reader, directory)
  const defaults = reader.isFile(childPath(directory, 'values.yaml'))
    ? [valuesInFile(reader, directory, 'values.yaml')]
    : []
  const layers = concatLayers([...defaults, installation])
  const values = mergedValues(layers.values)
  const use = { ...installation, ...layers, chart: textAt(metadata, 'name'), origin: '' }
  const scope = [use.releaseName, use.namespace]
  const files = ['templates', 'crds'].flatMap((name) => reader.below(childPath(directory, name)))
  const input = { ...use, metadata, values, helpers: files.filter((path) => /\.tpl$|\/_[^/]*$/.test(path)) }
  // A `--set` of a list item is not applied to the values.
  const hasAllValues = layers.unread.length === 0 && !/\[\d+\]":/.test(JSON.stringify(installation.values))
  const build = (path: string): Build => {
    if (reader.text(path)?.includes('{{') !== true) return reader.manifest(path, 'helm')
    const unrendered = template(reader, path, values, scope)
    if (!maySync(reader, path, input.helpers)) return unrendered
    const unresolved = unrendered.unresolved.map((one) => ({ ...one, mayHoldData: true, maySync: true }))
    const evaluated = evaluateSyncTemplate(reader, path, input)
    return evaluated !== undefined && hasAllValues ? evaluated : { resources: evaluated?.resources ?? [], unresolved }
  }
  const templates = concatBuilds(files.filter((path) => /\.(?:ya?ml|json)$/.test(path)).map(build))
  const dependencies = listAt(metadata, 'dependencies').map((entry) => {
    const name = textAt(entry, 'alias') || textAt(entry, 'name')
    const own = { [name]: values[name], global: values['global'] }
    const chart = { ...use, ...chartIdentity(textAt(entry, 'repository'), textAt(entry, 'name')), values: [own] }
    return unresolvedBuild({ reason: 'chart', name, file, revision: digest([entry, own]), scope, chart })
  })
  const helpers = files.filter((path) => path.endsWith('.tpl')).map((path) => reader.revision(path))
  const whole = unresolvedBuild({
    reason: 'chart',
    name: directory,
    file,
    revision: digest([reader.revision(file), helpers, layers]),
    scope,
    mayHoldData: false,
    installs: { use: { ...use, values: installation.values }, source: localLocation(reader, directory), ...bundle },
    ...(templates.unresolved.some(({ mayHoldData }) => mayHoldData) && { chart: use }),
  })
  return concatBuilds([templates, ...dependencies, whole])
}

/** Lines that decide whether an object exists or what it is called. */
const DECISIVE_LINE = /\{\{-? {0,9}(?:if|else if|range|\$\w{1,99} {0,9}:?=)|^ {0,4}name(?:space)?:/

/** A file that is not rendered. Its revision includes the values that decide which of its objects with data exist. */
export function template(
  reader: ManifestReader,
  path: string,
  values: Fields = {},
  scope: readonly string[] = [],
): Build {
  const text = reader.text(path)
  const mayHoldData = text === undefined || mentionsData(text)
  const keys = (mayHoldData ? (text ?? '').split('\n') : [])
    .filter((line) => DECISIVE_LINE.test(line))
    .flatMap((line) => [...line.matchAll(/\.Values\.([\w.]{1,200})/g)].map(([, key = '']) => key))
  reader.spend(keys.length)
  const decisive = [...new Set(keys)].map((key) => valueAt(values, ...key.split('.')))
  const revision = `${reader.revision(path)} ${digest(decisive)}`
  return unresolvedBuild({
    reason: 'template',
    name: path,
    revision,
    scope,
    mayHoldData,
    maySync: path.endsWith('.jsonnet'),
  })
}
