// What kustomize probably refuses. It depends on kustomize's version or options, or on something that the resolver only
// approximates, so it is a note and fails no check. Each function returns clauses that quote names, never values.
import { childPath, joinPath } from '../../core/base/paths.ts'
import { isRecord, isSet, listAt, textAt, textsAt, valueAt } from '../../core/base/records.ts'
import { shapeFaults } from './kustomization-shape.ts'
import type { Build, Kustomization, Resource } from './model.ts'
import { failingOperation, isPatchFor, selector } from './patches.ts'
import type { ManifestReader } from './reader.ts'

const GENERATORS = { configMapGenerator: 'ConfigMap', secretGenerator: 'Secret' } as const
const API_VERSIONS: ReadonlyMap<string, string> = new Map([
  ['Kustomization', 'kustomize.config.k8s.io/v1beta1'],
  ['Component', 'kustomize.config.k8s.io/v1alpha1'],
])

const when = (isFaulty: boolean, clause: string): readonly string[] => (isFaulty ? [clause] : [])
const nameOf = ({ body }: Resource): string => textAt(body, 'metadata', 'name')
const hasName = (one: Resource, name: string): boolean =>
  nameOf(one) === name || one.aliases.some((alias) => alias.name === name)

/** @param role - The field of the including kustomization. Absent at the top, which may be either kind. */
export function fieldDoubts(
  reader: ManifestReader,
  at: Kustomization,
  role?: 'resources' | 'components',
): readonly string[] {
  const { fields, directory } = at
  const kind = textAt(fields, 'kind') || 'Kustomization'
  const patches = [...listAt(fields, 'patches'), ...listAt(fields, 'patchesJson6902')]
  const files = [
    ...['transformers', 'generators', 'validators', 'configurations', 'crds'].flatMap((key) => textsAt(fields, key)),
    ...listAt(fields, 'replacements').map((entry) => textAt(entry, 'path')),
  ].filter((entry) => /^[\w.][\w./ -]*$/.test(entry) && !entry.startsWith('github.com/'))
  const exists = (path = ''): boolean => reader.isFile(path) || reader.below(path).length > 0
  const hasContent = ([key, value]: [string, unknown]): boolean =>
    !['apiVersion', 'kind'].includes(key) && value !== null
  return [
    ...shapeFaults(fields),
    ...when(!Object.entries(isRecord(fields) ? fields : {}).some(hasContent), 'it is empty'),
    ...when(
      !API_VERSIONS.has(kind) || !['', API_VERSIONS.get(kind)].includes(textAt(fields, 'apiVersion')),
      'its `apiVersion` and `kind` are not those of a Kustomization or a Component',
    ),
    ...when(
      role !== undefined && (role === 'components') !== (kind === 'Component'),
      `its \`kind\` does not belong in \`${role}\``,
    ),
    ...['resources', 'components'].flatMap((key) =>
      when(listAt(fields, key).includes(null), `\`${key}\` has an empty entry`),
    ),
    ...when(
      patches.some((entry) => (textAt(entry, 'path') === '') === (textAt(entry, 'patch') === '')),
      'a patch needs either `path` or `patch`',
    ),
    ...files.flatMap((entry) => when(!exists(joinPath(directory, entry)), `\`${entry}\` does not exist`)),
  ]
}

/** Kustomize reads only files below a kustomization, unless it is told otherwise. */
export function filesOutside(reader: ManifestReader, { fields, directory }: Kustomization): readonly string[] {
  const generators = Object.keys(GENERATORS).flatMap((key) => listAt(fields, key))
  return [
    ...textsAt(fields, 'resources'),
    ...listAt(fields, 'patches').map((entry) => textAt(entry, 'path')),
    ...generators.flatMap((entry) => [...textsAt(entry, 'files'), ...textsAt(entry, 'envs')]),
  ]
    .filter((entry) => entry.includes('../'))
    .flatMap((entry) => joinPath(directory, entry.replace(/^[^=]*=/, '')) ?? [])
    .filter((path) => !path.startsWith(childPath(directory, '')) && reader.isFile(path))
    .map((path) => `\`${path}\` is outside its directory, which needs \`--load-restrictor LoadRestrictionsNone\``)
}

/** @param collected - The objects before this kustomization's generators. */
export function generatorDoubts(fields: unknown, { resources, unresolved }: Build): readonly string[] {
  return Object.entries(GENERATORS).flatMap(([field, kind]) =>
    listAt(fields, field).flatMap((entry, at, entries) => {
      const [name, namespace] = [textAt(entry, 'name'), textAt(entry, 'namespace')]
      const isSame = (one: Resource): boolean =>
        one.body['kind'] === kind && isPatchFor(one, { apiVersion: 'v1', kind, metadata: { name, namespace } })
      const isEarlier = (other: unknown): boolean =>
        textAt(other, 'name') === name && textAt(other, 'namespace') === namespace
      const exists = resources.some(isSame) || entries.slice(0, at).some(isEarlier)
      const isUpdate = ['merge', 'replace'].includes(textAt(entry, 'behavior'))
      const literals = listAt(entry, 'literals').map((literal) => /^([^=]+)=/.exec(textAt(literal))?.[1] ?? '')
      const keys = [
        ...literals,
        ...listAt(entry, 'files').map((file) => textAt(file).replace(/=.*/s, '').replace(/.*\//, '')),
      ]
      const subject = `the generator of ${kind} \`${name}\``
      return [
        ...when(name === '', `an entry of \`${field}\` has no \`name\``),
        ...when(keys.includes(''), `${subject} has a literal or a file without a key`),
        ...when(new Set(keys).size < keys.length, `${subject} has the same key twice`),
        ...when(isUpdate && !exists && unresolved.length === 0, `${subject} has nothing to merge into or replace`),
        ...when(!isUpdate && exists, `${subject} needs \`behavior: merge\` or \`replace\`, because that object exists`),
      ]
    }),
  )
}

/** For one document of a patch, before it is applied. */
export function patchDoubts({ resources, unresolved }: Build, patch: unknown, target: unknown): readonly string[] {
  if (/\$\{|ENC\[/.test(JSON.stringify([patch, target]))) return []
  if (Array.isArray(patch))
    return (isRecord(target) ? resources.filter(selector(target)) : [])
      .filter(({ generator }) => generator === undefined)
      .flatMap((one) => {
        const at = failingOperation(one.body, patch)
        return when(at >= 0, `operation ${at + 1} of a JSON patch cannot be applied to \`${nameOf(one)}\``)
      })
  const [kind, name] = [textAt(patch, 'kind'), textAt(patch, 'metadata', 'name')]
  if (kind === '' || name === '')
    return ['a patch is neither a list of operations nor an object with `kind` and `metadata.name`']
  const isMatch = (one: Resource): boolean =>
    isPatchFor(one, patch) && one.body['apiVersion'] === valueAt(patch, 'apiVersion')
  return when(
    !isRecord(target) && unresolved.length === 0 && !resources.some(isMatch),
    `no object has the \`apiVersion\` and namespace of the patch for ${kind} \`${name}\``,
  )
}

const SCALED = /^(?:Deployment|ReplicaSet|ReplicationController|StatefulSet)$/

/** For the objects that a kustomization has after its patches and names. */
export function referenceDoubts(fields: unknown, { resources, unresolved }: Build): readonly string[] {
  if (unresolved.length > 0) return []
  const isScaled = (one: Resource): boolean =>
    isSet(valueAt(fields, 'configurations')) || SCALED.test(textAt(one.body, 'kind'))
  return listAt(fields, 'replicas').flatMap((entry) => {
    const name = textAt(entry, 'name')
    const counts = resources
      .filter((one) => hasName(one, name) && isScaled(one))
      .map(({ body }) => valueAt(body, 'spec', 'replicas') ?? 0)
    return when(
      counts.length === 0 || counts.some((count) => typeof count === 'object'),
      `\`replicas\` names \`${name}\`, which is no workload whose replicas can be set`,
    )
  })
}

/** For a replacement, after everything else of its kustomization. */
export function replacementDoubts(replacement: unknown, { resources, unresolved }: Build): readonly string[] {
  const isKnown = ({ generator, isApproximate }: Resource): boolean => generator === undefined && isApproximate !== true
  const lacks = (one: Resource, path: string): boolean => isKnown(one) && fieldAt(one.body, path) === undefined
  const isEmptyAt = (one: Resource, path: string): boolean =>
    isKnown(one) && ['null', '{}', '[]'].includes(JSON.stringify(fieldAt(one.body, path) ?? null))
  const source = valueAt(replacement, 'source')
  const sources = isRecord(source) ? resources.filter(selector(source)) : []
  const from = textAt(source, 'fieldPath') || 'metadata.name'
  const targets = listAt(replacement, 'targets')
  const missing = targets.flatMap((target) => {
    if (valueAt(target, 'options', 'create') === true || isSet(valueAt(target, 'reject'))) return []
    const selected = resources.filter(selector(valueAt(target, 'select')))
    return textsAt(target, 'fieldPaths').filter((path) => selected.some((one) => lacks(one, path)))
  })
  const hasSource = sources.length === 1 || isSet(valueAt(replacement, 'sourceValue'))
  return [
    ...when(!hasSource && unresolved.length === 0, 'the `source` of a replacement must select exactly one object'),
    ...when(
      sources.some((one) => isEmptyAt(one, from)),
      `the source of a replacement has no field \`${from}\``,
    ),
    ...when(
      targets.length === 0 || targets.some((one) => !isRecord(valueAt(one, 'select'))),
      'a replacement needs `targets`, each with `select`',
    ),
    ...missing.map((path) => `a target of a replacement has no field \`${path}\`, and no \`options.create\``),
  ]
}

/** A path with selectors or escapes is followed only up to the first of them. */
function fieldAt(body: unknown, path: string): unknown {
  const keys = path
    .replace(/\.?[^.]*[[*\\].*/s, '')
    .split('.')
    .filter(Boolean)
  return keys.reduce((value, key) => valueAt(value, Array.isArray(value) ? Number(key) : key), body)
}
