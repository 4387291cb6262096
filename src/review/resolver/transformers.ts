// Transformers, replacements, variables and field configurations are not evaluated. The objects that they may change
// record them instead.
import { digest } from '../../core/base/canonical.ts'
import { joinPath } from '../../core/base/paths.ts'
import { isRecord, isSet, listAt, textAt, textsAt, valueAt } from '../../core/base/records.ts'
import { replacementDoubts } from './kustomize-doubts.ts'
import type { Build, Kustomization, Resource } from './model.ts'
import { selector } from './patches.ts'
import type { ManifestReader } from './reader.ts'

/** Something that may change objects. */
interface Effect {
  /** Errs towards true, because only an object that nothing changes is exact. */
  readonly mayChange: (one: Resource) => boolean
  /** What the objects that it selects record. `transformers` is for effects that may rename them or their claims. */
  readonly mark?: {
    readonly selects: (one: Resource) => boolean
    readonly field: 'transformers' | 'patches'
    readonly id: string
  }
}

const everything = (): boolean => true

/** Built-in transformers that neither rename nor drop objects. */
const HARMLESS = /^(?:Label|Annotations|ImageTag|ReplicaCount)Transformer$/
const IDENTITY_FIELD = /^(?:metadata\.name(?:space)?|spec\.(?:targetNamespace|releaseName|path))$/
/** Helm values as a whole, or those that usually decide about claims. */
const STORAGE_VALUE = /\.values(?:Object)?(?:$|\..*(?:persist|claim|volume|storage|nameOverride|enabled))/i

export function markTransformers(reader: ManifestReader, at: Kustomization, build: Build): Build {
  const { fields } = at
  const documentsIn = (field: string): readonly unknown[] =>
    textsAt(fields, field).flatMap((entry) => documentsOf(reader, at, entry))
  const effects: readonly Effect[] = [
    ...documentsIn('transformers').map(transformerEffect),
    ...listAt(fields, 'replacements')
      .flatMap((entry) =>
        textAt(entry, 'path') === '' ? [entry] : documentsOf(reader, at, textAt(entry, 'path')).flat(),
      )
      .flatMap((replacement) => replacementEffects(reader, at, replacement, build)),
    // References follow their objects, so `nameReference` changes nothing that is compared.
    ...documentsIn('configurations')
      .filter((document) => !isRecord(document) || Object.keys(document).some((key) => key !== 'nameReference'))
      .map(() => ({ mayChange: everything })),
    ...(isSet(valueAt(fields, 'vars')) ? [{ mayChange: everything }] : []),
  ]
  if (effects.length === 0) return build
  reader.spend(effects.length * build.resources.length)
  const resources = build.resources.map((one): Resource => {
    if (!effects.some(({ mayChange }) => mayChange(one))) return one
    const marked = (field: 'transformers' | 'patches'): readonly string[] => [
      ...one[field],
      ...effects.flatMap(({ mark }) => (mark?.field === field && mark.selects(one) ? mark.id : [])),
    ]
    return { ...one, isApproximate: true, transformers: marked('transformers'), patches: marked('patches') }
  })
  return { ...build, resources }
}

/** The documents of a file or of inline YAML. A directory, or a file that cannot be read, gives its revisions instead. */
function documentsOf(reader: ManifestReader, { directory }: Kustomization, entry: string): readonly unknown[] {
  const path = joinPath(directory, entry) ?? ''
  const text = entry.includes('\n') ? entry : reader.text(path)
  if (text === undefined) return [[path, ...reader.below(path)].map((file) => reader.revision(file))]
  return reader.parse(text).documents.map(({ value }) => value)
}

function transformerEffect(document: unknown): Effect {
  if (HARMLESS.test(textAt(document, 'kind'))) return { mayChange: everything }
  return { mayChange: everything, mark: { selects: everything, field: 'transformers', id: digest(document) } }
}

function replacementEffects(
  reader: ManifestReader,
  { file }: Kustomization,
  replacement: unknown,
  build: Build,
): readonly Effect[] {
  if (!isRecord(replacement)) return [transformerEffect(replacement)]
  const { resources } = build
  reader.spend(resources.length * (1 + listAt(replacement, 'targets').length))
  reader.doubt(file, replacementDoubts(replacement, build))
  const { source, sourceValue } = replacement
  const sourceField = (textAt(source, 'fieldPath') || 'metadata.name').split('.')
  const values = resources.filter(selector(source)).map(({ body }) => valueAt(body, ...sourceField) ?? body)
  return listAt(replacement, 'targets').map((target) => {
    const isDecisive = textsAt(target, 'fieldPaths').some(
      (path) => IDENTITY_FIELD.test(path) || STORAGE_VALUE.test(path),
    )
    return {
      mayChange: selector({ kind: textAt(target, 'select', 'kind') }),
      mark: {
        selects: selector(valueAt(target, 'select')),
        field: isDecisive ? 'transformers' : 'patches',
        id: digest([values, sourceValue, target]),
      },
    }
  })
}
