import { chmodSync, copyFileSync, linkSync, mkdirSync, realpathSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'

/**
 * Creates a directory with an image's binaries.
 * @param programs - By name: a path on the host, or the name of another binary in the directory to link to.
 */
export function createImageDirectory(folder: string, programs: Readonly<Record<string, string>>): string {
  mkdirSync(folder, { recursive: true })
  for (const [name, from] of Object.entries(programs)) {
    const to = join(folder, name)
    if (!from.startsWith('/')) symlinkSync(from, to)
    else if (!linked(realpathSync(from), to)) {
      copyFileSync(from, to)
      chmodSync(to, 0o755)
    }
  }
  return folder
}

/** Files in the module cache are not executable, and hard links do not cross file systems. */
function linked(from: string, to: string): boolean {
  if (from.endsWith('.sh')) return false
  try {
    linkSync(from, to)
    return true
  } catch {
    return false
  }
}
