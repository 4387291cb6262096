import { digest } from '../../core/base/canonical.ts'
import { type Fields, getOwn, isRecord, textAt, valueAt } from '../../core/base/records.ts'
import { groupKind, groupOf, isSameJson, mergePatch } from '../../core/gitops/documents.ts'
import type { Build, Resource } from './model.ts'
import { strategicMerge } from './strategic-merge.ts'
import { wholeMatcher } from '../../core/base/paths.ts'

/**
 * Applies one kustomize patch: a list of JSON patch operations, or a strategic merge patch.
 */
export function applyPatch(build: Build, patch: unknown, entry: unknown): Build {
  const target = valueAt(entry, 'target')
  const selects = isRecord(target) ? selector(target) : (one: Resource): boolean => isPatchFor(one, patch)
  const id = digest(patch)
  const deletes = textAt(patch, '$patch') === 'delete'
  const resources = build.resources.flatMap((one): readonly Resource[] => {
    if (!selects(one)) return [one]
    if (deletes) return []
    const body = Array.isArray(patch) ? patch.reduce(applyOperation, one.body) : mergeInto(one.body, patch, entry)
    return [{ ...withBody(one, body), patches: [...one.patches, id] }]
  })
  // A deletion that matches no known object is meant for one from a remote base or a chart.
  const unmatched = deletes && (isRecord(target) || resources.length === build.resources.length)
  return { resources, unresolved: unmatched ? withScope(build, `delete ${id}`) : build.unresolved }
}

/** Replaces a resource's body and remembers its previous name. */
export function withBody(one: Resource, body: Fields): Resource {
  return { ...one, body, aliases: [...one.aliases, nameOf(one.body)] }
}

export function withScope({ unresolved }: Build, scope: string): Build['unresolved'] {
  return unresolved.map((input) => ({ ...input, scope: [...input.scope, scope] }))
}

function nameOf(body: unknown): Resource['aliases'][number] {
  return { name: textAt(body, 'metadata', 'name'), namespace: textAt(body, 'metadata', 'namespace') || 'default' }
}

export function isPatchFor({ body, aliases }: Resource, patch: unknown): boolean {
  if (groupKind(body) !== groupKind(patch)) return false
  const patchTarget = nameOf(patch)
  return [...aliases, nameOf(body)].some(
    ({ name, namespace }) => name === patchTarget.name && namespace === patchTarget.namespace,
  )
}

/** Kustomize's target selector. Its names are anchored regular expressions. */
export function selector(target: unknown): (one: Resource) => boolean {
  const matcher = (field: string): ((text: string) => boolean) =>
    textAt(target, field) === '' ? () => true : wholeMatcher(textAt(target, field))
  const [group, version, kind] = [matcher('group'), matcher('version'), matcher('kind')]
  const [name, namespace] = [matcher('name'), matcher('namespace')]
  return ({ body, aliases }) => {
    const names = [...aliases.slice(0, 1), nameOf(body)]
    return (
      kind(textAt(body, 'kind')) &&
      group(groupOf(body)) &&
      version(textAt(body, 'apiVersion').replace(/^[^/]*\//, '')) &&
      names.some((one) => name(one.name)) &&
      names.some((one) => namespace(one.namespace)) &&
      matchesLabels(textAt(target, 'labelSelector'), valueAt(body, 'metadata', 'labels')) &&
      matchesLabels(textAt(target, 'annotationSelector'), valueAt(body, 'metadata', 'annotations'))
    )
  }
}

const REQUIREMENT = /(!?)([\w./-]+)(?: {0,9}(!=|==?) {0,9}([\w./-]*)| {1,9}(in|notin) {0,9}\(([^()]*)\))?/g

function matchesLabels(expression: string, labels: unknown): boolean {
  return [...expression.matchAll(REQUIREMENT)].every(([, not, key = '', equality, value, membership, set]) => {
    const present = valueAt(labels, key) !== undefined
    const operator = equality ?? membership
    if (operator === undefined) return present === (not === '')
    const listed = present && (value ?? set ?? '').split(',').some((one) => one.trim() === textAt(labels, key))
    return listed === (operator !== '!=' && operator !== 'notin')
  })
}

/** A strategic merge patch never changes the namespace, and changes the name or kind only if its options allow it. */
function mergeInto(body: Fields, patch: unknown, entry: unknown): Fields {
  if (!isRecord(patch)) return body
  const allows = (option: string): boolean => valueAt(entry, 'options', option) === true
  return mergePatch(strategicMerge(body, patch), {
    apiVersion: body['apiVersion'],
    kind: (allows('allowKindChange') ? patch : body)['kind'],
    metadata: {
      name: textAt(allows('allowNameChange') ? patch : body, 'metadata', 'name'),
      namespace: valueAt(body, 'metadata', 'namespace') ?? null,
    },
  })
}

/** Longer than any path in a real object. */
const MAX_POINTER_SEGMENTS = 100

const segmentsOf = (pointer: string): readonly string[] =>
  pointer
    .split('/')
    .slice(1, MAX_POINTER_SEGMENTS)
    .map((segment) => segment.replaceAll('~1', '/').replaceAll('~0', '~'))

/** Fields that kustomize creates by itself, and list indexes that count from the end. */
const UNCERTAIN_SEGMENT = /^(?:annotations|labels|matchLabels|selector|namespace|-\d+)$/

/** The first path of a JSON patch that is certain not to exist. Kustomize lets `replace` add a key, as `add` does. */
export function missingPath(body: Fields, operations: readonly unknown[]): string | undefined {
  let current = body
  for (const operation of operations) {
    const [op, path] = [textAt(operation, 'op'), textAt(operation, 'path')]
    const segments = segmentsOf(path)
    // `applyOperation` takes a null for a removal.
    const isModelled = op === 'remove' || (['add', 'replace'].includes(op) && valueAt(operation, 'value') !== null)
    if (!isModelled || segments.some((segment) => UNCERTAIN_SEGMENT.test(segment))) return undefined
    const parent = segments.slice(0, -1).reduce(childAt, current)
    const last = segments.at(-1) ?? ''
    const mustExist = op === 'remove' || (op === 'replace' && Array.isArray(parent))
    if (parent === undefined || (mustExist && last !== '-' && childAt(parent, last) === undefined)) return path
    current = applyOperation(current, operation)
  }
  return undefined
}

/** The index of the first operation of a JSON patch that is malformed or probably fails, or -1. */
export function failingOperation(body: Fields, operations: readonly unknown[]): number {
  let current = body
  return operations.findIndex((operation) => {
    const [op, path] = [textAt(operation, 'op'), textAt(operation, 'path')]
    const at = (pointer: string): unknown => segmentsOf(pointer).reduce(childAt, current)
    const parent = at(path.replace(/\/[^/]*$/, ''))
    // Kustomize adds annotations of its own while it builds.
    const hasParent = (): boolean =>
      isRecord(parent) || Array.isArray(parent) || path.startsWith('/metadata/annotations/')
    const isApplicable: Readonly<Record<string, () => boolean>> = {
      test: () => isSameJson(at(path) ?? null, valueAt(operation, 'value') ?? null),
      add: hasParent,
      replace: () => hasParent() && missingPath(current, [operation]) === undefined,
      remove: () => at(path) !== undefined || /\/-\d*$/.test(path),
      copy: () => at(textAt(operation, 'from')) !== undefined,
      move: () => at(textAt(operation, 'from')) !== undefined,
    }
    const fails = !path.startsWith('/') || getOwn(isApplicable, op)?.() !== true
    current = applyOperation(current, operation)
    return fails
  })
}

function applyOperation(body: Fields, operation: unknown): Fields {
  const pointer = (field: string): readonly string[] => segmentsOf(textAt(operation, field))
  const op = textAt(operation, 'op')
  if (op === 'test') return body
  const value = op === 'copy' || op === 'move' ? pointer('from').reduce(childAt, body) : valueAt(operation, 'value')
  const source = op === 'move' ? setAt(body, pointer('from'), null) : body
  const result = setAt(source, pointer('path'), op === 'remove' ? null : (value ?? null), op !== 'replace')
  return isRecord(result) ? result : body
}

const childAt = (parent: unknown, key: string): unknown => valueAt(parent, Array.isArray(parent) ? Number(key) : key)

/**
 * Sets or, with `null`, removes a field or a list item.
 * @param inserts - A list item goes in front of the one at its index, instead of replacing it.
 */
function setAt(target: unknown, [key, ...rest]: readonly string[], value: unknown, inserts = false): unknown {
  if (key === undefined) return value
  const changed = setAt(childAt(target, key), rest, value, inserts)
  if (Array.isArray(target)) {
    const index = key === '-' ? target.length : /^\d+$/.test(key) ? Number(key) : Infinity
    const isNew = inserts && rest.length === 0 && changed !== null
    if (index > target.length - (isNew ? 0 : 1)) return target
    return target.toSpliced(index, isNew ? 0 : 1, ...(changed === null ? [] : [changed]))
  }
  const others = Object.entries(isRecord(target) ? target : {}).filter(([name]) => name !== key)
  return Object.fromEntries(changed === null ? others : [...others, [key, changed]])
}
