// Helm and kubectl parse YAML with go-yaml 2, which is close to YAML 1.1. A cluster file is YAML 1.2, so text that is
// pasted from a values file can mean something else. See `resolve` in go.yaml.in/yaml/v2.
import type { Scalar } from 'yaml'

/** How Helm would read a text differently, in sentences without final periods. They quote only keywords and numbers. */
export interface Difference {
  readonly what: string
  readonly remedy: string
}

const TRUE = /^(?:[yY]|yes|Yes|YES|on|On|ON|true|True|TRUE)$/
const FALSE = /^(?:[nN]|no|No|NO|off|Off|OFF|false|False|FALSE)$/
const NOT_FINITE = /^(?:[-+]?\.(?:inf|Inf|INF)|\.(?:nan|NaN|NAN))$/
const PREFIXED = /^([-+]?)(0x[0-9a-f]+|0o?[0-7]+|0b[01]+)$/i
const DECIMAL = /^[-+]?(?:\.\d+|\d+(?:\.\d*)?)(?:e[-+]?\d+)?$/i

/** The number that Helm reads from an unquoted text, if it reads one. */
export function helmNumber(text: string): number | undefined {
  // After a leading point, an underscore counts only between two digits.
  const digits = text.replaceAll(/^[-+\d]/.test(text) ? /_/g : /(?<=\d)_(?=\d)/g, '')
  const [, sign, prefixed] = PREFIXED.exec(digits) ?? []
  if (prefixed === undefined)
    return DECIMAL.test(digits) && Number.isFinite(Number(digits)) ? Number(digits) : undefined
  const size = Number(prefixed.replace(/^0(?=\d)/, '0o'))
  if (size > 2 ** 64) return undefined
  return sign === '-' ? -size : size
}

function helmBoolean(text: string): boolean | undefined {
  if (TRUE.test(text)) return true
  return FALSE.test(text) ? false : undefined
}

const TAG = 'tag:yaml.org,2002:'
const TYPE_TAGS: ReadonlySet<string> = new Set(['bool', 'int', 'float'].map((name) => TAG + name))
const ENCODING_TAGS: ReadonlySet<string> = new Set(['binary', 'timestamp'].map((name) => TAG + name))

/** False if quotes or a tag make the scalar a string for Helm, whatever its text. */
function isResolved({ tag, type }: Scalar): boolean {
  return tag === undefined ? type === 'PLAIN' : TYPE_TAGS.has(tag)
}

/** @param value - What Slipway passes on for the scalar. */
export function valueDifference(node: Scalar, value: unknown): Difference | undefined {
  if (ENCODING_TAGS.has(node.tag ?? ''))
    return {
      what: 'Helm reads this tagged value as a string, and Slipway does not',
      remedy: 'Write it in quotes, without the tag',
    }
  if (typeof value === 'string' && isAlteredByKustomize(value, 'value')) return ALTERED_BY_KUSTOMIZE
  if (typeof value !== 'string' || !isResolved(node)) return undefined
  if (NOT_FINITE.test(value))
    return { what: `\`${value}\` is a string here, but Helm rejects it in a values file`, remedy: 'Quote it' }
  const read = helmBoolean(value) ?? helmNumber(value)
  if (read === undefined) return undefined
  if (Math.abs(Number(read)) > Number.MAX_SAFE_INTEGER)
    return {
      what: 'a number this large is a string here, but a rounded number in a Helm values file',
      remedy: 'Quote it',
    }
  return {
    what: `\`${value}\` is a string here, but ${read} in a Helm values file`,
    remedy: `Write \`${read}\`, or quote it to keep the string`,
  }
}

/** Helm resolves a key like a value and prints the result, while Slipway keeps its text. */
export function keyDifference(node: Scalar, key: string): Difference | undefined {
  if (isAlteredByKustomize(key, 'key')) return ALTERED_BY_KUSTOMIZE
  if (!isResolved(node)) return undefined
  if (node.value === null) return { what: 'Helm rejects a null key in a values file', remedy: 'Quote the key' }
  const read = helmBoolean(key) ?? helmNumber(key)
  if (read === undefined || String(read) === key) return undefined
  return {
    what: `the key \`${key}\` stays as written here, but becomes \`${read}\` in a Helm values file`,
    remedy: 'Quote the key',
  }
}

/** Kustomize drops a `<<` key even if it is quoted, and turns U+0085 into a space even if it is escaped. */
export function isAlteredByKustomize(text: string, role: 'key' | 'value'): boolean {
  return text.includes('\u0085') || (role === 'key' && text === '<<')
}

const ALTERED_BY_KUSTOMIZE: Difference = {
  what: 'with Flux, a quoted `<<` key or the character U+0085 does not reach the chart, because Kustomize alters it',
  remedy: 'Remove it if the cluster uses Flux',
}

/** go-yaml 2 applies `<<` where it stands, so it overwrites the keys above it. */
export const KEY_BEFORE_MERGE: Difference = {
  what: 'this key overrides the `<<` after it, but in a Helm values file the merged value wins',
  remedy: 'Move `<<` to the top of the map',
}

export const REPAIRED_TEXT: Difference = {
  what: 'typographic quotes, dashes and spaces count as plain ones here, but not in a Helm values file',
  remedy: 'Retype them, or put the value in plain quotes to keep them',
}
