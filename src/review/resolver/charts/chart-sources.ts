import { type Fields, isRecord, listAt, textAt, textsAt, valueAt } from '../../../core/base/records.ts'
import { asYaml11 } from '../../../core/gitops/documents.ts'
import type { ChartRelease } from '../../../core/model/previews/chart-release.ts'
import { faultIn } from './values-faults.ts'
import { valueAtKey } from './set-values.ts'
import { applicationSources } from '../kinds.ts'
import type { ChartUse, ValuesFault } from '../model.ts'
import { isSameRepository, joinPath } from '../../../core/base/paths.ts'
import type { ManifestReader } from '../reader.ts'

/** One or more sources of values. A partly encrypted one is in both lists. */
export type ValueLayers = Pick<ChartUse, 'values' | 'unread' | 'secrets'>

export function concatLayers(layers: readonly ValueLayers[]): ValueLayers {
  const secrets = layers.flatMap((layer) => layer.secrets ?? [])
  return {
    values: layers.flatMap(({ values }) => values),
    unread: layers.flatMap(({ unread }) => unread),
    ...(secrets.length > 0 && { secrets }),
  }
}

export const inlineValues = (values: unknown): ValueLayers => ({ values: isRecord(values) ? [values] : [], unread: [] })

export const unreadValues = (name: string, content: unknown = ''): ValueLayers => ({
  values: [],
  unread: [{ name, content }],
})

/** @param placeOf - Where to look for a line of the text, unless the object that declares the release holds it. */
export function valuesInText(
  reader: ManifestReader,
  name: string,
  text: string,
  placeOf?: (line: number) => ValuesFault['place'],
): ValueLayers {
  if (text === '') return inlineValues(undefined)
  if (text.startsWith('ENC[')) return unreadValues(name, text)
  const parsed = reader.parse(text)
  const values = parsed.documents.map(asYaml11).filter(isRecord)
  const fault = faultIn(text, parsed, placeOf)
  const isComplete = parsed.invalidLine === undefined && fault === undefined && !text.includes('ENC[')
  return { values, unread: isComplete ? [] : [{ name, content: text, fault }] }
}

/** The same values, for a source that the engine may read differently. */
export const withoutFaults = ({ values, unread }: ValueLayers): ValueLayers => ({
  values,
  unread: unread.map(({ name, content }) => ({ name, content })),
})

export function valuesInFile(reader: ManifestReader, directory: string, file: string): ValueLayers {
  // A URL may hold credentials, and helm-secrets puts its scheme before a path.
  const [, scheme, rest = ''] = /^([\w+-]+:\/\/)?(.*)$/s.exec(file) ?? []
  if (scheme?.startsWith('http') === true) return unreadValues('a URL', file)
  const path = joinPath(rest.startsWith('/') ? '' : directory, rest.slice(rest.indexOf('?') + 1)) ?? ''
  const text = reader.text(path)
  if (text !== undefined) {
    const layers = valuesInText(reader, path, text, (line) => ({ file: path, line }))
    return scheme === undefined ? layers : withoutFaults(layers)
  }
  // Anything but a plain path may be a pattern or a variable.
  const isMissing = path !== '' && !reader.isFile(path) && /^[\w./ -]+$/.test(file)
  const fault = isMissing ? ({ reason: 'missing', text: file } as const) : undefined
  return { values: [], unread: [{ name: path, content: reader.revision(path), fault }] }
}

/** Directories and OCI repositories with these names are named after what they are, not after their chart. */
const GENERIC_SEGMENT = /^(?:\.{0,2}|charts?|helm(?:-charts?)?|deploy)$/

/** The name of a chart, from its name, path, OCI reference or archive URL. */
function chartName(reference: string): string {
  const segments = reference.replace(/\?.*/s, '').split('/')
  const last = segments.findLast((segment) => !GENERIC_SEGMENT.test(segment)) ?? reference
  return last.replace(/[:@].*/s, '').replace(/(?:-v?\d{1,9}\.\d{1,9}\.\d[\w.+-]{0,99})?\.(?:tgz|tar\.gz|git)$/, '')
}

/** The name of a chart and the repository that it comes from, however the two are split. */
export function chartIdentity(repository: string, reference: string): Pick<ChartUse, 'chart' | 'origin'> {
  const whole = [repository, reference].filter((part) => part !== '').join('/')
  const chart = chartName(whole)
  const origin = whole
    .slice(0, whole.lastIndexOf(chart))
    .replace(/^[\w+:]+\/\//, '')
    .split('/')
  return { chart, origin: origin.filter((segment) => segment !== '').join('/') }
}

/**
 * The values of an Argo CD source, in the order of precedence.
 * @param readFile - Reads an entry of `valueFiles`.
 */
export function argoValues(
  reader: ManifestReader,
  source: unknown,
  readFile: (entry: string) => ValueLayers,
): ValueLayers {
  const helm = valueAt(source, 'helm')
  const object = valueAt(helm, 'valuesObject')
  return concatLayers([
    ...textsAt(helm, 'valueFiles').map(readFile),
    isRecord(object) ? inlineValues(object) : valuesInText(reader, 'helm.values', textAt(helm, 'values')),
    ...listAt(helm, 'parameters').map((entry) =>
      valueAtKey(textAt(entry, 'name'), textAt(entry, 'value'), valueAt(entry, 'forceString') === true),
    ),
  ])
}

/** Turns `$ref/file` into a path from the root, if that source of the Application is this repository. */
export function referencedValueFile(spec: unknown, entry: string, repositoryUrl: string): string {
  const [, ref, path = ''] = /^\$([^/]+)(\/.*)$/s.exec(entry) ?? []
  const source = applicationSources(spec).find((one) => textAt(one, 'ref') === ref)
  return source !== undefined && isSameRepository(textAt(source, 'repoURL'), repositoryUrl) ? path : entry
}

/** The values in the `helm` section of a `fleet.yaml` or a HelmOp. `valuesFrom` is read in the target cluster. */
export function fleetValues(reader: ManifestReader, directory: string, helm: unknown): ValueLayers {
  return concatLayers([
    inlineValues(valueAt(helm, 'values')),
    ...textsAt(helm, 'valuesFiles').map((file) => valuesInFile(reader, directory, file)),
    ...listAt(helm, 'valuesFrom').map((entry) => unreadValues('helm.valuesFrom', entry)),
  ])
}

/** The `kubeVersion` and `apiVersions` that a section of an Application or an entry of `helmCharts` sets. */
export function capabilitiesIn(section: unknown): Pick<ChartRelease, 'kubeVersion' | 'apiVersions'> {
  const [kubeVersion, apiVersions] = [textAt(section, 'kubeVersion'), textsAt(section, 'apiVersions')]
  return { ...(kubeVersion !== '' && { kubeVersion }), ...(apiVersions.length > 0 && { apiVersions }) }
}

/** The content of a chart's `Chart.yaml`. */
export function chartMetadata(reader: ManifestReader, directory: string): Fields | undefined {
  const text = reader.text(joinPath(directory, 'Chart.yaml') ?? '')
  return [reader.parse(text ?? '').documents[0]?.value].find(isRecord)
}
