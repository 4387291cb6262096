// The review shows a release's values, and only a render tells which of them a chart writes to a Secret. The runner names
// those by their place, and the app, which has the same values from Git, hides them.
import { digest } from '../base/canonical.ts'
import { MASK, maskLine } from '../base/mask-text.ts'
import type { FieldChange } from '../model/previews/object-change.ts'
import { PREVIEW_LIMITS } from '../model/previews/preview.ts'
import type { ManifestReview } from './manifest-review.ts'

/** Stands for all values of a release. */
export const ALL_VALUES = '*'

interface Leaf {
  readonly path: readonly string[]
  readonly text: string
}

/** The strings and numbers in a tree of values. */
export function leavesOf(value: unknown, path: readonly string[] = []): readonly Leaf[] {
  if (typeof value === 'string' || typeof value === 'number') return [{ path, text: String(value) }]
  if (typeof value !== 'object' || value === null) return []
  return Object.entries(value).flatMap(([key, child]) => leavesOf(child, [...path, key]))
}

const placeOf = ({ path }: Leaf): string => digest(path).slice(0, 8)
const linesOf = (text: string): readonly string[] => text.split('\n').flatMap((line) => line.trim() || [])

/** Enough of a line to recognize it where its end is cut off. */
const startOf = (line: string): string => line.slice(0, 100)

/** The shorter a value is, the more likely it occurs by chance: it must then be a whole word, or the whole text. */
export function mentions(text: string, value: string): boolean {
  if (value.length >= 6) return text.includes(value)
  return text === value || (value.length >= 4 && text.includes(value) && text.split(/[\s"'=:,;@/]+/).includes(value))
}

/** The places of the values that have a secret line. They depend on keys alone, so they reveal no value. */
export function secretPlaces(sides: readonly unknown[], isSecret: (line: string) => boolean): readonly string[] {
  const leaves = sides.flatMap((values) => leavesOf(values)).filter(({ text }) => linesOf(text).some(isSecret))
  const places = [...new Set(leaves.map(placeOf))]
  return places.length > PREVIEW_LIMITS.secretValues ? [ALL_VALUES] : places
}

/** The values at some places, before and after a change. */
export function valuesAt(sides: readonly unknown[], places: readonly string[]): readonly string[] {
  if (places.length === 0) return []
  const isAll = places.includes(ALL_VALUES)
  const leaves = sides.flatMap((values) => leavesOf(values))
  return leaves.filter((leaf) => isAll || places.includes(placeOf(leaf))).map(({ text }) => text)
}

/** Masks values wherever the review shows them, such as in a release and in the ConfigMap that it gets them from. */
export function hideValues<T extends Pick<ManifestReview, 'objects'>>(review: T, values: readonly string[]): T {
  if (values.length === 0) return review
  // The review has already masked parts of some lines, and cut long ones.
  const secrets = [...new Set(values.flatMap(linesOf).flatMap((line) => [line, maskLine(line)].map(startOf)))]
  const isHidden = (line: string): boolean => {
    const text = line.trim().replace(/^"(.*)"$/, '$1')
    const excerpt = /^…|…$/.test(text) ? text.replace(/^…|…$/g, '') : undefined
    return (
      secrets.some((secret) => mentions(text, secret)) ||
      (excerpt !== undefined && values.some((one) => one.includes(excerpt)))
    )
  }
  const hide = (field: FieldChange): FieldChange => {
    const { topic, before, after, diff } = field
    if (diff !== undefined) {
      const mask = (line: string): string => (/^[-+ ]/.test(line) && isHidden(line.slice(1)) ? line[0] + MASK : line)
      return { ...field, diff: diff.split('\n').map(mask).join('\n') }
    }
    // A version, an image or a size is no credential, even if a Secret repeats it.
    if (topic !== undefined || ![before, after].some((text) => text !== undefined && isHidden(text))) return field
    return { ...field, ...(before && { before: MASK }), ...(after && { after: MASK }), masked: 'secret' }
  }
  const objects = review.objects.map((one) => (one.fields ? { ...one, fields: one.fields.map(hide) } : one))
  return { ...review, objects }
}
