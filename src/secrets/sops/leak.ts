import { readEncrypted, toBytes } from './formats/index.ts'
import type { FileOptions } from './encrypted-file.ts'
import type { WorkBudget } from './pattern.ts'
import type { Where } from './error.ts'
import { selector, type Selection } from './selection.ts'
import type { Mapping } from './tree.ts'
import { parseValue } from './value.ts'
import { places } from './walk.ts'

/**
 * The paths of plaintext values that the file's own rule selects for encryption. Needs no identity. A file with such
 * values cannot be decrypted either. Comments are ignored, because old SOPS versions left them in plaintext.
 * @throws Problem as `decryptFile` does for a malformed file; `sops.not-sealed` if it has no SOPS metadata.
 */
export function findLeaks(content: string | Uint8Array, options: FileOptions): readonly (readonly string[])[] {
  const where = { file: options.file }
  const { documents, metadata } = readEncrypted(toBytes(content), options.format, where)
  return leaksIn(documents, metadata.selection, where)
}

/** The paths of plaintext values that a rule selects for encryption. Without a rule, every value is selected. */
export function leaksIn(
  documents: readonly Mapping[],
  selection: Selection | undefined,
  where: Where,
  effort?: WorkBudget,
): readonly (readonly string[])[] {
  const isEncrypted = (text: string): boolean => {
    try {
      parseValue(text, where)
      return true
    } catch {
      return false
    }
  }
  return places(documents, selector(selection, where, effort), where)
    .filter(({ leaf, encrypted }) => encrypted && leaf.kind !== 'comment')
    .filter(({ leaf }) => leaf.kind !== 'str' || (leaf.value !== '' && !isEncrypted(leaf.value)))
    .map(({ path }) => path)
}
