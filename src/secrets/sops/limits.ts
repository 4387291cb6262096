import { sopsError, type Where } from './error.ts'

/** Flux reads at most 5 MiB of a SOPS file. This leaves room for a binary file, which grows by a third in base64. */
export const MAX_FILE_BYTES = 8 * 1024 * 1024

/** Nesting of mappings and lists, bounded to prevent stack overflows. Kubernetes objects stay below 20 levels. */
export const MAX_DEPTH = 128

/** Values, comments and containers after alias expansion. This stops alias bombs ("billion laughs"). */
export const MAX_NODES = 200_000

/** Characters after alias expansion, so that aliases cannot multiply a few long strings without bound. */
export const MAX_EXPANDED_CHARACTERS = 32 * 1024 * 1024

/** Documents in one YAML file. */
export const MAX_DOCUMENTS = 1_000

/** @throws Problem `sops.too-large` */
export function checkSize(bytes: number, where: Where): void {
  if (bytes > MAX_FILE_BYTES)
    throw sopsError(
      'too-large',
      `the file has ${bytes} bytes; the limit is ${MAX_FILE_BYTES}`,
      where,
      'Split the file.',
    )
}

/** @throws Problem `sops.too-large` */
export function checkDepth(depth: number, where: Where): void {
  if (depth > MAX_DEPTH)
    throw sopsError('too-large', `values are nested more than ${MAX_DEPTH} levels deep`, where, 'Flatten the file.')
}
