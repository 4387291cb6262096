import { accessSync, constants, mkdtempSync, readFileSync, rmSync, statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const MEMORY = '/dev/shm'
/** Far more than a run needs. Containers have only 64 MiB there by default. */
const ROOM_BYTES = 2 ** 30

/**
 * Creates one temporary directory for a test run and removes it afterwards. It is in memory if possible and no other
 * location is set, because databases, journals and Git sync after each write.
 */
export function setup(): () => void {
  const folder = mkdtempSync(join(process.env['TMPDIR'] === undefined && hasMemory() ? MEMORY : tmpdir(), 'slipway-'))
  process.env['TMPDIR'] = folder
  return () => rmSync(folder, { recursive: true, force: true, maxRetries: 3 })
}

function hasMemory(): boolean {
  try {
    accessSync(MEMORY, constants.W_OK)
    const { bavail, bsize } = statfsSync(MEMORY)
    // Tests write hooks and editors there and execute them.
    return bavail * bsize >= ROOM_BYTES && !new RegExp(` ${MEMORY} .*noexec`).test(readFileSync('/proc/mounts', 'utf8'))
  } catch {
    return false
  }
}
