import { isInt64 } from './number.ts'
import { sopsError, type Where } from '../error.ts'
import { yamlTime } from './time.ts'
import { str, textOrBytes, type Scalar } from '../tree.ts'
import { fromBase64 } from '../../bytes.ts'

/** The tag of the YAML core schema that a plain scalar resolves to. */
type Tag = 'null' | 'bool' | 'int' | 'float' | 'timestamp' | 'str' | 'merge'

const WORDS = new Map<string, { tag: Tag; value: Scalar }>()
function words(tag: Tag, value: Scalar, ...texts: string[]): void {
  for (const text of texts) WORDS.set(text, { tag, value })
}
words('bool', { kind: 'bool', value: true }, 'true', 'True', 'TRUE')
words('bool', { kind: 'bool', value: false }, 'false', 'False', 'FALSE')
words('null', { kind: 'null' }, '', '~', 'null', 'Null', 'NULL')
words('float', { kind: 'float', value: NaN }, '.nan', '.NaN', '.NAN')
words('float', { kind: 'float', value: Infinity }, '.inf', '.Inf', '.INF', '+.inf', '+.Inf', '+.INF')
words('float', { kind: 'float', value: -Infinity }, '-.inf', '-.Inf', '-.INF')

/** The length of the longest keywords, `false` and `-.inf`. */
const MAX_WORD_CHARACTERS = 5

const FLOAT = /^[-+]?(\.\d+|\d+(\.\d*)?)([eE][-+]?\d+)?$/
/** Longer digit strings are strings or errors. Parsing them without a bound would take quadratic time. */
const MAX_NUMBER_CHARACTERS = 1_100

type Resolved = { readonly tag: Tag; readonly value: Scalar } | 'uint64'

/**
 * Resolves a plain scalar as go-yaml 3 does: YAML 1.2, plus `0b1`, legacy octals (`017`), underscores in numbers and
 * timestamps. `yes`, `no` and base 60 numbers are strings.
 * @param timestamps - False under a tag such as `!!int`, where timestamps are not recognized.
 */
function resolve(text: string, timestamps: boolean): Resolved {
  const word = text.length > MAX_WORD_CHARACTERS ? undefined : WORDS.get(text)
  if (word !== undefined) return word
  const asText: Resolved = { tag: 'str', value: str(text) }
  if (!startsNumber(text) || text.length > MAX_NUMBER_CHARACTERS) return asText
  if (text.startsWith('.')) return FLOAT.test(text) ? float(text, asText) : asText
  if (timestamps) {
    const time = yamlTime(text)
    if (time !== undefined) return { tag: 'timestamp', value: { kind: 'time', value: time } }
  }
  const plain = text.replaceAll('_', '')
  const int = integer(plain)
  if (int !== undefined) {
    if (isInt64(int)) return { tag: 'int', value: { kind: 'int', value: int } }
    if (int > 0n && int < 2n ** 64n && !plain.startsWith('+')) return 'uint64'
  }
  return FLOAT.test(plain) ? float(plain, asText) : asText
}

/** Whether it starts with a digit, a sign or a point. */
function startsNumber(text: string): boolean {
  const first = text.charCodeAt(0)
  return (first >= 0x30 && first <= 0x39) || first === 0x2b || first === 0x2d || first === 0x2e
}

function float(text: string, otherwise: Resolved): Resolved {
  const value = Number(text)
  return Number.isFinite(value) ? { tag: 'float', value: { kind: 'float', value } } : otherwise
}

function integer(plain: string): bigint | undefined {
  const match = /^([-+]?)(?:0([xXbBoO])([0-9a-fA-F]+)|(0[0-7]*|[1-9]\d*))$/.exec(plain)
  if (match === null) return undefined
  const [, sign, base, digits = '', decimal = ''] = match
  const source =
    base === undefined
      ? decimal.length > 1 && decimal.startsWith('0')
        ? `0o${decimal.slice(1)}`
        : decimal
      : `0${base.toLowerCase()}${digits}`
  try {
    const value = BigInt(source)
    return sign === '-' ? -value : value
  } catch {
    return undefined // A digit is invalid in this base.
  }
}

/**
 * Resolves a scalar from its text, its optional tag and whether it was plain (neither quoted nor a block).
 * @throws Problem `sops.yaml` when text and tag disagree; `sops.number` for integers that SOPS cannot hold.
 */
export function readScalar(text: string, tag: string | undefined, plain: boolean, where: Where): Scalar {
  const short = tag?.replace(/^tag:yaml\.org,2002:/, '!!')
  if (short === '!!binary') {
    try {
      return textOrBytes(fromBase64(text.replace(/[\s]/g, '')))
    } catch {
      throw sopsError('yaml', 'a !!binary value is not base64', where)
    }
  }
  if (short === '!!str' || (short === undefined && !plain)) return str(text)
  if (short !== undefined && !['!!bool', '!!int', '!!float', '!!null', '!!timestamp'].includes(short)) return str(text)
  const resolved = resolve(text, short === undefined || short === '!!timestamp')
  if (resolved === 'uint64')
    throw sopsError('number', 'an integer does not fit in a signed 64-bit value', where, 'Put it in quotes.')
  if (short === undefined || short === `!!${resolved.tag}`) return resolved.value
  if (short === '!!float' && resolved.value.kind === 'int')
    return { kind: 'float', value: Number(resolved.value.value) }
  throw sopsError('yaml', `a value is tagged ${short} but is not valid for that tag`, where)
}

const BASE_60 = /^[-+]?\d[\d_]*(?::[0-5]?\d)+(?:\.[\d_]*)?$/
const OLD_BOOLEANS = new Set('y Y yes Yes YES on On ON n N no No NO off Off OFF'.split(' '))

/** True if a YAML 1.1 or 1.2 parser would read this string as another type when it is unquoted. */
export function readsAsOther(text: string): boolean {
  if (text.length > MAX_WORD_CHARACTERS && !startsNumber(text)) return false
  const resolved = resolve(text, true)
  return resolved === 'uint64' || resolved.tag !== 'str' || OLD_BOOLEANS.has(text) || BASE_60.test(text)
}
