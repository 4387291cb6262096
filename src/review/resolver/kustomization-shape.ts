// The types that kustomize expects in a kustomization and in a manifest. See kubernetes-sigs/kustomize, api/types/kustomization.go.
import { getOwn, isRecord, textAt, valueAt } from '../../core/base/records.ts'

/** A scalar type, a list of one shape, or a mapping. The key `*` stands for any key. */
type Shape = 'string' | 'boolean' | 'number' | 'anything' | readonly [Shape] | { readonly [key: string]: Shape }

const all = (shape: Shape, keys: string): Record<string, Shape> =>
  Object.fromEntries(keys.split(' ').map((key) => [key, shape]))

const STRINGS: Shape = ['string']
const PAIRS: Shape = { '*': 'string' }
const ID = all('string', 'group version kind name namespace')
const SELECTOR = { ...ID, ...all('string', 'labelSelector annotationSelector') }
const PATCH = { ...all('string', 'path patch'), target: SELECTOR, options: { '*': 'boolean' } } as const
const IMAGE = all('string', 'name newName tagSuffix newTag digest')
const OPTIONS = { ...all(PAIRS, 'labels annotations'), ...all('boolean', 'disableNameSuffixHash immutable') }
const GENERATOR = {
  ...all('string', 'name namespace behavior env'),
  ...all(STRINGS, 'literals files envs'),
  options: OPTIONS,
}
const HELM_CHART = {
  ...all('string', 'name version repo releaseName namespace valuesFile valuesMerge kubeVersion nameTemplate'),
  ...all(STRINGS, 'additionalValuesFiles apiVersions'),
  ...all('boolean', 'includeCRDs skipHooks skipTests debug devel'),
  valuesInline: { '*': 'anything' },
} as const
const FIELD_OPTIONS = { delimiter: 'string', index: 'number', encoding: 'string', create: 'boolean' } as const

const KUSTOMIZATION: Readonly<Record<string, Shape>> = {
  ...all('string', 'apiVersion kind namespace namePrefix nameSuffix'),
  ...all(STRINGS, 'resources bases components crds patchesStrategicMerge configurations buildMetadata'),
  ...all(STRINGS, 'generators transformers validators'),
  ...all(PAIRS, 'openapi commonLabels commonAnnotations'),
  ...all([PATCH], 'patches patchesJson6902'),
  ...all([IMAGE], 'images imageTags'),
  ...all([{ '*': 'anything' }], 'helmChartInflationGenerator vars'),
  helmCharts: [HELM_CHART],
  ...all({ '*': 'anything' }, 'helmGlobals sortOptions'),
  metadata: { ...all('string', 'name namespace'), ...all(PAIRS, 'labels annotations') },
  labels: [{ pairs: PAIRS, ...all('boolean', 'includeSelectors includeTemplates'), fields: ['anything'] }],
  replicas: [{ name: 'string', count: 'number' }],
  configMapGenerator: [GENERATOR],
  secretGenerator: [{ ...GENERATOR, type: 'string' }],
  generatorOptions: OPTIONS,
  replacements: [
    {
      ...all('string', 'path sourceValue'),
      source: { ...ID, fieldPath: 'string', options: FIELD_OPTIONS },
      targets: [{ select: SELECTOR, reject: [SELECTOR], fieldPaths: STRINGS, options: FIELD_OPTIONS }],
    },
  ],
}

/** By their names in lower case, because kustomize ignores the case. */
export const FIELD_NAMES: ReadonlyMap<string, string> = new Map(
  Object.keys(KUSTOMIZATION).map((name) => [name.toLowerCase(), name]),
)

/** A clause for each value of a known field that has the wrong type, and for each unknown field inside one. */
export function shapeFaults(fields: unknown): readonly string[] {
  return Object.entries(isRecord(fields) ? fields : {}).flatMap(([key, value]) =>
    faultsOf(value, getOwn(KUSTOMIZATION, key) ?? 'anything', key),
  )
}

/** The same for a document of a manifest. Kustomize skips an empty one. */
export function documentFaults(document: unknown): readonly string[] {
  if (typeof document === 'object' && Object.keys(document ?? {}).length === 0) return []
  if (textAt(document, 'kind') === '' || textAt(document, 'metadata', 'name') === '')
    return ['a document has no `kind` or no `metadata.name`']
  return ['labels', 'annotations'].flatMap((key) =>
    faultsOf(valueAt(document, 'metadata', key) ?? null, { '*': 'anything' }, `metadata.${key}`),
  )
}

const isList = (shape: Shape): shape is readonly [Shape] => Array.isArray(shape)

function faultsOf(value: unknown, shape: Shape, path: string): readonly string[] {
  if (value === null || shape === 'anything') return []
  if (typeof shape === 'string')
    return typeof value === shape ? [] : [`\`${path}\` must be a ${shape === 'string' ? 'quoted string' : shape}`]
  if (isList(shape))
    return Array.isArray(value)
      ? value.flatMap((item, at) => faultsOf(item, shape[0], `${path}[${at}]`))
      : [`\`${path}\` must be a list`]
  if (!isRecord(value)) return [`\`${path}\` must be a mapping`]
  return Object.entries(value).flatMap(([key, field]) => {
    const [, known] =
      Object.entries(shape).find(([name]) => name === '*' || name.toLowerCase() === key.toLowerCase()) ?? []
    return known === undefined ? `\`${path}\` has no field \`${key}\`` : faultsOf(field, known, `${path}.${key}`)
  })
}
