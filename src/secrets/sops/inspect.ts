import { readSealed, toBytes } from './format.ts'
import type { Metadata } from './metadata.ts'
import type { FileOptions } from './sealed-file.ts'

/**
 * What a file says about itself without any key: recipients, rules, dates. Nothing of it is authenticated.
 * @throws Problem as `decryptFile`, as far as it concerns the outer form.
 */
export function inspectFile(content: string | Uint8Array, options: FileOptions): Metadata {
  return readSealed(toBytes(content), options.format, { file: options.file }).metadata
}
