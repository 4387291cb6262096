// What kustomize is certain to refuse. A false error blocks a merge, so each check is skipped where the resolver only
// approximates kustomize. test/integration/programs/build-errors.test.ts compares them with the real program.
import { joinPath } from '../../core/base/paths.ts'
import { type Fields, isRecord, listAt, textAt, textsAt, valueAt } from '../../core/base/records.ts'
import { groupOf } from '../../core/gitops/documents.ts'
import { generatorFiles } from './config-data.ts'
import { isClusterScoped } from './kinds.ts'
import { FIELD_NAMES } from './kustomization-shape.ts'
import type { Build, BuildError, Doubt, Kustomization, Resource } from './model.ts'
import { missingPath, selector } from './patches.ts'
import type { ManifestReader } from './reader.ts'

/** The line of a kustomization that has a text, not counting comments. */
export function lineOf(reader: ManifestReader, file: string, text: string, which: 'first' | 'last' = 'first'): number {
  const lines = (reader.text(file) ?? '').split('\n')
  reader.spend(lines.length / 10)
  const has = (line: string): boolean => line.replace(/(?:^|\s)#.*/, '').includes(text)
  return Math.max(0, which === 'first' ? lines.findIndex(has) : lines.findLastIndex(has)) + 1
}

/** Records that a kustomization names a file or directory that kustomize cannot load. */
export function rejectMissing(reader: ManifestReader, { file, directory }: Kustomization, entry: string): void {
  const path = joinPath(directory, entry)
  // Anything but a plain path may be inline YAML, a URL with credentials, or a variable.
  if (path === undefined || !/^[\w.][\w./ -]*$/.test(entry)) return
  const what =
    reader.below(path).length > 0 ? `\`${path}\` is a directory that cannot be used here` : `\`${path}\` does not exist`
  reader.reject({ reason: 'missing', what, path, file, line: lineOf(reader, file, entry) })
}

/** Checks a kustomization's own fields. */
export function checkFields(reader: ManifestReader, at: Kustomization): void {
  const { fields, file, directory } = at
  for (const key of isRecord(fields) ? Object.keys(fields) : [])
    if (!FIELD_NAMES.has(key.toLowerCase())) {
      const what = `a kustomization has no field \`${key}\``
      reader.reject({ reason: 'unknown-field', what, file, line: lineOf(reader, file, `${key}:`) })
    }
  for (const entry of [...listAt(fields, 'configMapGenerator'), ...listAt(fields, 'secretGenerator')])
    for (const source of [...textsAt(entry, 'files'), ...textsAt(entry, 'envs')]) {
      const [path] = generatorFiles({ entry: { files: [source] }, directory })
      if (path !== undefined && !reader.isFile(path)) rejectMissing(reader, at, source.replace(/^[^=]*=/, ''))
    }
}

const describe = ({ body }: Resource): string => `${textAt(body, 'kind')} \`${textAt(body, 'metadata', 'name')}\``

/** Kustomize gives a namespace to a custom resource of any scope, and a hash to a generated name. */
function hasKnownId({ body, generator, aliases, isApproximate }: Resource): boolean {
  const mayHaveNamespace = aliases.length > 0 && groupOf(body) !== '' && isClusterScoped(body)
  return generator === undefined && isApproximate !== true && !mayHaveNamespace
}

/** Each level of kustomizations checks every object below it, and unchanged bodies are shared between reviews. */
const RESOURCE_IDS = new WeakMap<Fields, string>()

function resourceId({ body }: Resource): string {
  const known = RESOURCE_IDS.get(body)
  if (known !== undefined) return known
  const field = (...path: readonly string[]): string => textAt(body, ...path)
  const id = [
    field('apiVersion'),
    field('kind'),
    field('metadata', 'namespace') || 'default',
    field('metadata', 'name'),
  ].join(' ')
  RESOURCE_IDS.set(body, id)
  return id
}

/** The objects that have the ID of an earlier one after a kustomization has moved them to one namespace. */
export function collisionDoubts({ resources }: Build): readonly string[] {
  const byId = Map.groupBy(resources.filter(hasKnownId), resourceId)
  return [...byId.values()].flatMap(([, second]) => (second ? `${describe(second)} is in its namespace twice` : []))
}

/** Checks the objects that one kustomization collects. `file` is absent for the one that Flux generates. */
export function checkDuplicates(reader: ManifestReader, resources: readonly Resource[], file?: string): void {
  const seen = new Map<string, Resource>()
  for (const one of resources.filter(hasKnownId)) {
    const id = resourceId(one)
    const first = seen.get(id)
    seen.set(id, one)
    if (first === undefined) continue
    const isRepeated = first.file === one.file && first.line === one.line
    const what = isRepeated
      ? `${describe(one)} in \`${one.file}\` is included twice`
      : `${describe(one)} is also defined in \`${first.file}\``
    const place =
      isRepeated && file !== undefined
        ? { file, line: lineOf(reader, file, one.file.replace(/.*\//, ''), 'last') }
        : { file: one.file, line: one.line }
    reader.reject({ reason: 'duplicate-object', what, ...place })
  }
}

/** Kustomize notices a duplicate key only when it prints the object, and a patch may have removed it by then. */
export function duplicateKeys({ resources }: Build): readonly (BuildError | Doubt)[] {
  return resources.flatMap((one): BuildError | Doubt | [] => {
    const { duplicateKeyLine: line, patches, isApproximate, file, body } = one
    if (line === undefined) return []
    const isLocal = valueAt(body, 'metadata', 'annotations', 'config.kubernetes.io/local-config') !== undefined
    const isCertain = patches.length === 0 && isApproximate !== true && !isLocal
    const what = `${describe(one)} has the same key twice`
    return isCertain ? { reason: 'duplicate-key', what, file, line } : { reason: 'doubt', what, file }
  })
}

/** Checks one document of a patch before it is applied. */
export function checkPatch(
  reader: ManifestReader,
  { file }: Kustomization,
  build: Build,
  patch: unknown,
  entry: unknown,
): void {
  const error = patchError(build, patch, valueAt(entry, 'target'))
  if (error === undefined) return
  reader.reject({
    reason: 'patch',
    what: error.what,
    file,
    line: lineOf(reader, file, textAt(entry, 'path') || error.text),
  })
}

/** `text` is what to look for in an inline patch. */
function patchError(
  { resources, unresolved }: Build,
  patch: unknown,
  target: unknown,
): { what: string; text: string } | undefined {
  if (/\$\{|ENC\[/.test(JSON.stringify([patch, target]))) return undefined
  if (Array.isArray(patch)) {
    if (patch.length === 0) return undefined
    if (!isRecord(target)) return { what: 'a JSON patch has no `target`', text: textAt(patch[0], 'path') }
    for (const one of resources.filter(selector(target))) {
      const isExact = one.generator === undefined && one.isApproximate !== true && one.patches.length === 0
      const text = isExact ? missingPath(one.body, patch) : undefined
      if (text !== undefined)
        return { what: `the path \`${text}\` of a JSON patch does not exist in ${describe(one)}`, text }
    }
    return undefined
  }
  const [kind, name] = [textAt(patch, 'kind'), textAt(patch, 'metadata', 'name')]
  if (isRecord(target) || kind === '' || name === '' || unresolved.length > 0) return undefined
  const mayMatch = ({ body, aliases, isApproximate }: Resource): boolean =>
    isApproximate === true || [textAt(body, 'metadata', 'name'), ...aliases.map((alias) => alias.name)].includes(name)
  return resources.some(mayMatch)
    ? undefined
    : { what: `a patch is for ${kind} \`${name}\`, which the kustomization does not have`, text: name }
}
