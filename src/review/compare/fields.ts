import { limitDiff, lineDiff } from '../../core/base/line-diff.ts'
import { MASK, maskDiffLine, maskLine } from '../../core/base/mask-text.ts'
import { type Fields, isRecord, textAt } from '../../core/base/records.ts'
import { groupKind } from '../../core/gitops/documents.ts'
import {
  byImportance,
  CHANGE_LIMITS,
  type FieldChange,
  type ObjectChange,
  topicRank,
} from '../../core/model/previews/object-change.ts'
import { shorten } from '../../core/report/escape.ts'
import { type Difference, differences, formatPath } from './differences.ts'
import { isVersionLabel, labelOf, topicOf } from './field-topics.ts'
import { containsSecret, isSearchable, isSecret, secretLines, secretValues } from './masking.ts'

/** The kind of a release that no Kubernetes object declares. */
export const RELEASE_KIND = 'Helm release'

export interface CompareOptions {
  /** From {@link unstableFields}. These are masked, and an object in which nothing else differs is left out. */
  readonly unstable?: ReadonlySet<string> | undefined
  /** Values that came from a Secret. A field that contains one is masked. */
  readonly secrets?: readonly string[] | undefined
  /** Secrets that are in neither list, because they do not change. Their values are masked like those of the others. */
  readonly unchangedSecrets?: readonly unknown[] | undefined
}

/**
 * Compares two lists of Kubernetes objects, and returns the most important changes first. Each entry fits the schema;
 * `limitChanges` bounds the list.
 */
export function compareObjects(
  before: readonly unknown[],
  after: readonly unknown[],
  options: CompareOptions = {},
): readonly ObjectChange[] {
  const [old, now] = [indexed(before), indexed(after)]
  const repeated = secretValues([
    ...old.values(),
    ...now.values(),
    ...(options.unchangedSecrets ?? []).filter(isRecord),
  ])
  return [...new Set([...now.keys(), ...old.keys()])]
    .map((id) => compareObject(old.get(id), now.get(id), { ...options, repeated }))
    .filter(({ change, fields }) => change !== 'changed' || fields.length > 0)
    .toSorted(byImportance)
}

/** The fields that differ between two renders of the same input. Sets from several pairs of renders can be joined. */
export function unstableFields(one: readonly unknown[], other: readonly unknown[]): ReadonlySet<string> {
  const second = indexed(other)
  const keys = [...indexed(one)].flatMap(([id, object]) =>
    differences(object, second.get(id) ?? object).found.map((difference) => fieldKey(id, difference)),
  )
  return new Set(keys)
}

const fieldKey = (id: string, { path }: Difference): string => `${id} ${formatPath(path)}`

const idOf = (object: unknown): string =>
  `${groupKind(object)}/${textAt(object, 'metadata', 'namespace')}/${textAt(object, 'metadata', 'name')}`

function indexed(objects: readonly unknown[]): ReadonlyMap<string, Fields> {
  return new Map(objects.filter(isRecord).map((object) => [idOf(object), object]))
}

interface ObjectOptions extends CompareOptions {
  /** The values of Secrets beside the object. An image or version that contains one, such as `postgres`, still shows. */
  readonly repeated: readonly string[]
  /** An added object lists only the fields that have a topic, because its file shows the rest. */
  readonly brief?: boolean
}

/** Compares two versions of one object. A changed object has no fields if it is only respelled. */
export function compareObject(
  before: Fields | undefined,
  after: Fields | undefined,
  options: ObjectOptions,
): ObjectChange {
  const object = after ?? before
  const [id, kind] = [idOf(object), textAt(object, 'kind')]
  const change = before === undefined ? 'added' : after === undefined ? 'deleted' : 'changed'
  const isUnstable = (one: Difference): boolean => options.unstable?.has(fieldKey(id, one)) === true
  const isNoise = (one: Difference): boolean => one.before !== undefined && one.after !== undefined && isUnstable(one)
  const isSummary = change === 'deleted' || (change === 'added' && options.brief === true)
  const all = isSummary && kind === 'CustomResourceDefinition' ? { found: [], more: 0 } : differences(before, after)
  const found = all.found.filter((one) => !isIgnored(one, change))
  const ranked = (found.every(isNoise) ? [] : found)
    .map((difference) => ({ difference, topic: topicOf(kind, difference.path) }))
    .filter(({ topic }) => !isSummary || topic !== undefined)
    .toSorted(
      (a, b) => topicRank(a) - topicRank(b) || Number(isMetadata(a.difference)) - Number(isMetadata(b.difference)),
    )
  const fields = ranked.slice(0, CHANGE_LIMITS.fields).map(({ difference, topic }): FieldChange => {
    const secrets = [...(options.secrets ?? []), ...(topic === 'image' || topic === 'version' ? [] : options.repeated)]
    const name = (text: string, limit: number): string =>
      shorten(
        secrets.filter(isSearchable).reduce((rest, secret) => rest.replaceAll(secret, MASK), text),
        limit,
      )
    return {
      path: name(formatPath(difference.path), CHANGE_LIMITS.path),
      label: name(labelOf(kind, difference.path), CHANGE_LIMITS.name),
      ...(topic !== undefined && { topic }),
      ...describe(difference, maskOf(difference, secrets, isUnstable(difference))),
    }
  })
  const nameAt = (...path: readonly string[]): string => shorten(textAt(object, ...path), CHANGE_LIMITS.name)
  return {
    change,
    kind: nameAt('kind'),
    namespace: nameAt('metadata', 'namespace'),
    name: nameAt('metadata', 'name'),
    fields,
    omitted: ranked.length - fields.length + (isSummary ? 0 : all.more),
  }
}

/** Labels and annotations come first in a manifest, and would crowd the spec out of the table's row. */
const isMetadata = ({ path }: Difference): boolean => path.some(({ key }) => key === 'metadata')

const IDENTITY = new Set(['apiVersion', 'kind', 'metadata.name', 'metadata.namespace'])

function isIgnored({ path }: Difference, change: ObjectChange['change']): boolean {
  if (path[0]?.key === 'sops' || isVersionLabel(path)) return true
  if (change === 'changed') return false
  // The name of a list item is already in the paths of its other fields.
  const [item, last] = [path.at(-2), path.at(-1)]
  const isItemName =
    item?.isItem === true &&
    last?.key === 'name' &&
    last.parents.some((one) => isRecord(one) && one['name'] === item.key && Object.keys(one).length > 1)
  return isItemName || (path.length <= 2 && IDENTITY.has(formatPath(path)))
}

function maskOf(difference: Difference, secrets: readonly string[], isUnstable: boolean): FieldChange['masked'] {
  const texts = [textAt(difference.before), textAt(difference.after)]
  const hasSecret = texts.some((text) => containsSecret(text, secrets))
  if (isUnstable) return 'unstable'
  return hasSecret || isSecret(difference) ? 'secret' : undefined
}

type Description = Pick<FieldChange, 'before' | 'after' | 'diff' | 'masked'>

function describe({ before, after }: Difference, masked: FieldChange['masked']): Description {
  const sides = (old: string, now: string): Description => ({
    ...(before !== undefined && { before: old }),
    ...(after !== undefined && { after: now }),
  })
  if (masked !== undefined) return { ...sides(MASK, MASK), masked }
  const isMultiline = [before, after].some((value) => typeof value === 'string' && value.trimEnd().includes('\n'))
  const lines = isMultiline ? lineDiff(textAt(before), textAt(after)) : []
  if (lines.length > 0) {
    const hidden = new Set([before, after].flatMap((text) => secretLines(textAt(text))))
    const mask = (line: string): string => (hidden.has(line.slice(1)) ? line.charAt(0) + MASK : maskDiffLine(line))
    const shown = lines.map((line) => shorten(mask(line), CHANGE_LIMITS.value))
    return { diff: limitDiff(shown, CHANGE_LIMITS.diff) }
  }
  return sides(...excerpts(scalar(before), scalar(after)))
}

/** A string is quoted only if it could be taken for something else. */
function scalar(value: unknown): string {
  if (typeof value !== 'string') return JSON.stringify(value) ?? ''
  const text = value.split('\n').map(maskLine).join('\n')
  return /^(?:|true|false|null|-?\d+(?:\.\d+)?|\{\}|\[\])$|^\s|\s$/.test(text) ? JSON.stringify(text) : text
}

/** Characters that stay in front of the first difference when long values are cut. */
const LEAD = 40

function excerpts(before: string, after: string): readonly [string, string] {
  const limit = CHANGE_LIMITS.value
  let same = 0
  while (same < before.length && before[same] === after[same]) same += 1
  const start = Math.max(before.length, after.length) > limit && same > limit - LEAD ? same - LEAD : 0
  const cut = (text: string): string => shorten(start === 0 ? text : `…${text.slice(start).toWellFormed()}`, limit)
  return [cut(before), cut(after)]
}
