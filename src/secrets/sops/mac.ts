import { concatBytes } from '../bytes.ts'
import { leafContent } from './value.ts'
import type { Place } from './walk.ts'
import type { Leaf } from './tree.ts'

/** SOPS seeds the hash with this under `mac_only_encrypted`, so that the two MAC modes never collide. */
const ONLY_ENCRYPTED_START = Uint8Array.from(
  '8a3fd2ad54ce66527b1034f3d147be0b0b975b3bf44f72c6fdadec8176f27d69'.match(/../g) ?? [],
  (hex) => Number.parseInt(hex, 16),
)

/**
 * SHA-512 of the plaintext values in document order, as upper-case hex. `plain[i]` is the decrypted leaf of
 * `places[i]`. The hash does not cover comments, nulls, keys or the boundaries between values.
 */
export async function computeMac(
  places: readonly Place[],
  plain: readonly Leaf[],
  onlyEncrypted: boolean,
): Promise<string> {
  const parts: Uint8Array[] = onlyEncrypted ? [ONLY_ENCRYPTED_START] : []
  let texts: string[] = []
  const flush = (): void => {
    if (texts.length > 0) parts.push(...utf8(texts))
    texts = []
  }
  for (let i = 0; i < plain.length; i++) {
    const leaf = plain[i]
    if (leaf === undefined || leaf.kind === 'comment' || (onlyEncrypted && places[i]?.encrypted !== true)) continue
    const content = leafContent(leaf)
    if (typeof content === 'string') texts.push(content)
    else {
      flush()
      parts.push(content)
    }
  }
  flush()
  const digest = new Uint8Array(await crypto.subtle.digest('SHA-512', concatBytes(...parts)))
  return Array.from(digest, (byte) => byte.toString(16).padStart(2, '0'))
    .join('')
    .toUpperCase()
}

const encoder = new TextEncoder()

/** Encodes strings in one call, unless joining them could combine two lone surrogates into one character. */
function utf8(texts: readonly string[]): Uint8Array[] {
  const joined = texts.join('')
  return /[\ud800-\udfff]/.test(joined) ? texts.map((text) => encoder.encode(text)) : [encoder.encode(joined)]
}
