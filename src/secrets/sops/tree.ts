/**
 * The document model shared by all SOPS formats. Mappings are lists of entries because order matters, JSON may repeat
 * keys, and a JavaScript object would reorder keys such as `1` and swallow `__proto__`.
 */

export type Scalar =
  | { readonly kind: 'null' }
  | { readonly kind: 'str'; readonly value: string }
  /** A string that is not valid UTF-8, preserved as is. SOPS gives it the type `str`. */
  | { readonly kind: 'bytes'; readonly value: Uint8Array<ArrayBuffer> }
  /** A signed 64-bit integer. */
  | { readonly kind: 'int'; readonly value: bigint }
  | { readonly kind: 'float'; readonly value: number }
  | { readonly kind: 'bool'; readonly value: boolean }
  /** RFC 3339 with up to 9 fractional digits and its original offset, as `canonicalTime` returns it. */
  | { readonly kind: 'time'; readonly value: string }

/** One comment line without its `#`. An `inline` comment precedes its value in the tree but trails it in the file. */
export interface Comment {
  readonly kind: 'comment'
  readonly text: string
  readonly inline: boolean
}

export type Leaf = Scalar | Comment

export interface Entry {
  readonly kind: 'entry'
  readonly key: string
  readonly value: Node
}

export interface Mapping {
  readonly kind: 'mapping'
  readonly entries: readonly (Entry | Comment)[]
}

export interface Sequence {
  readonly kind: 'sequence'
  readonly items: readonly Node[]
}

export type Node = Leaf | Mapping | Sequence

export const str = (value: string): Scalar => ({ kind: 'str', value })
export const comment = (text: string, inline = false): Comment => ({ kind: 'comment', text, inline })
export const entry = (key: string, value: Node): Entry => ({ kind: 'entry', key, value })
export const mapping = (entries: readonly (Entry | Comment)[]): Mapping => ({ kind: 'mapping', entries })
export const sequence = (items: readonly Node[]): Sequence => ({ kind: 'sequence', items })

/** The value of the first entry with that key. */
export function get(node: Node | undefined, key: string): Node | undefined {
  if (node?.kind !== 'mapping') return undefined
  for (const item of node.entries) if (item.kind === 'entry' && item.key === key) return item.value
  return undefined
}

const strictUtf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/** Text as `str`, or as `bytes` when it is not UTF-8. */
export function textOrBytes(bytes: Uint8Array<ArrayBuffer>): Scalar {
  try {
    return str(strictUtf8.decode(bytes))
  } catch {
    return { kind: 'bytes', value: bytes }
  }
}

/** Empty leaves are never encrypted. */
export function isEmpty(leaf: Leaf): boolean {
  if (leaf.kind === 'comment') return leaf.text === ''
  return leaf.kind === 'str' ? leaf.value === '' : leaf.kind === 'bytes' && leaf.value.length === 0
}
