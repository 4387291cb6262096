import { readSealed, toBytes } from './format.ts'
import type { FileOptions } from './sealed-file.ts'
import type { Effort } from './pattern.ts'
import type { Where } from './refusal.ts'
import { selector, type Selection } from './selection.ts'
import type { Mapping } from './tree.ts'
import { parseValue } from './value.ts'
import { places } from './walk.ts'

/**
 * Values that a file's own rules want encrypted and that are in clear, as paths of keys; needs no identity. Such a file
 * cannot be decrypted either. Comments are not looked at: old files have them in clear.
 * @throws Problem as `decryptFile`, as far as it concerns the outer form; `sops.not-sealed` without a sops block.
 */
export function findLeaks(content: string | Uint8Array, options: FileOptions): readonly (readonly string[])[] {
  const where = { file: options.file }
  const { documents, metadata } = readSealed(toBytes(content), options.format, where)
  return leaksIn(documents, metadata.selection, where)
}

/** Values that a rule wants encrypted and that are in clear; without a rule everything is to be encrypted. */
export function leaksIn(
  documents: readonly Mapping[],
  selection: Selection | undefined,
  where: Where,
  effort?: Effort,
): readonly (readonly string[])[] {
  const isSealed = (text: string): boolean => {
    try {
      parseValue(text, where)
      return true
    } catch {
      return false
    }
  }
  return places(documents, selector(selection, where, effort), where)
    .filter(({ leaf, sealed }) => sealed && leaf.kind !== 'comment')
    .filter(({ leaf }) => leaf.kind !== 'str' || (leaf.value !== '' && !isSealed(leaf.value)))
    .map(({ path }) => path)
}
