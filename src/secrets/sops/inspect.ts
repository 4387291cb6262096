import { readSealed, toBytes } from './formats/index.ts'
import type { Metadata } from './metadata.ts'
import type { FileOptions } from './encrypted-file.ts'

/**
 * Reads a file's metadata (recipients, rule, timestamp) without an identity. The result is not authenticated.
 * @throws Problem as `decryptFile` does for a malformed file.
 */
export function inspectFile(content: string | Uint8Array, options: FileOptions): Metadata {
  return readSealed(toBytes(content), options.format, { file: options.file }).metadata
}
