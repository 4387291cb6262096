import { existsSync } from 'node:fs'
import { resolve } from 'node:path'

/**
 * Returns the absolute path of a file or directory in the upstream schemas and test vectors, such as `upstream('vectors/sops')`.
 * Throws if it is missing, so that a test fails instead of checking nothing. CONTRIBUTING.md describes the data.
 */
export function upstream(...segments: string[]): string {
  const root = process.env['SLIPWAY_UPSTREAM']
  if (!root)
    throw new Error(
      'SLIPWAY_UPSTREAM is not set. Point it to the directory with schemas/ and vectors/ (see CONTRIBUTING.md).',
    )
  const path = resolve(root, ...segments)
  if (!existsSync(path)) throw new Error(`${path} does not exist. Check SLIPWAY_UPSTREAM (see CONTRIBUTING.md).`)
  return path
}
