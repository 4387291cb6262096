import { listAt, textAt, textsAt, valueAt } from '../../core/base/records.ts'
import type { ParsedFile } from '../../core/gitops/documents.ts'
import { KUSTOMIZATION_FILES } from '../../review/resolver/kustomize.ts'
import { baseName, directoryOf, joinPath } from '../../core/base/paths.ts'

/** A file that a kustomization or `fleet.yaml` reads. Its name does not tell what it holds; the reference does. */
export interface Reference {
  readonly file: string
  readonly from: string
  readonly role: 'manifest' | 'secret-env' | 'secret-file' | 'secret-patch' | 'config' | 'values'
}

export const isFleetFile = (path: string): boolean => /^fleet\.ya?ml$/.test(baseName(path))
export const hasReferences = (path: string): boolean =>
  KUSTOMIZATION_FILES.includes(baseName(path)) || isFleetFile(path)

/** Each review reads every kustomization, and the unchanged ones are parsed only once. */
const known = new WeakMap<ParsedFile, { readonly from: string; readonly references: readonly Reference[] }>()

/** The files that a kustomization or `fleet.yaml` names. Some may be directories or URLs. */
export function referencesIn(from: string, file: ParsedFile): readonly Reference[] {
  const last = known.get(file)
  const references = last?.from === from ? last.references : readReferences(from, file)
  known.set(file, { from, references })
  return references
}

function readReferences(from: string, { documents }: ParsedFile): readonly Reference[] {
  const fields = documents[0]?.value
  const as = (role: Reference['role'], entries: readonly string[]): readonly Reference[] =>
    entries.flatMap((entry) => {
      const file = entry === '' ? undefined : joinPath(directoryOf(from), entry)
      return file === undefined ? [] : [{ file, from, role }]
    })
  if (isFleetFile(from)) {
    const targets = [fields, ...listAt(fields, 'targetCustomizations')]
    return as(
      'values',
      targets.flatMap((target) => textsAt(target, 'helm', 'valuesFiles')),
    )
  }
  const envs = (generator: unknown): readonly string[] => [...textsAt(generator, 'envs'), textAt(generator, 'env')]
  const files = (generator: unknown): readonly string[] =>
    textsAt(generator, 'files').map((entry) => entry.slice(entry.indexOf('=') + 1))
  const secrets = listAt(fields, 'secretGenerator')
  return [
    ...as('secret-env', secrets.flatMap(envs)),
    ...as('secret-file', secrets.flatMap(files)),
    ...listAt(fields, 'configMapGenerator').flatMap((one) => as('config', [...envs(one), ...files(one)])),
    ...[...listAt(fields, 'patches'), ...listAt(fields, 'patchesJson6902')].flatMap((patch) =>
      as(valueAt(patch, 'target', 'kind') === 'Secret' ? 'secret-patch' : 'manifest', [textAt(patch, 'path')]),
    ),
    ...as('manifest', [...textsAt(fields, 'resources'), ...textsAt(fields, 'patchesStrategicMerge')]),
    ...listAt(fields, 'helmCharts').flatMap((chart) =>
      as('values', [textAt(chart, 'valuesFile'), ...textsAt(chart, 'additionalValuesFiles')]),
    ),
  ]
}
