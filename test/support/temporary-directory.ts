import { accessSync, constants, mkdtempSync, readFileSync, rmSync, statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const MEMORY = '/dev/shm'
/** Far more than a run needs; a container has 64 MiB there. */
const ROOM_BYTES = 2 ** 30

/**
 * One folder for all that a run of tests writes, gone after it. It is in memory where that can be had and nobody has named another
 * place: databases, journals and Git wait for the disk after each write.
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
    // Tests write hooks and editors, which are run.
    return bavail * bsize >= ROOM_BYTES && !new RegExp(` ${MEMORY} .*noexec`).test(readFileSync('/proc/mounts', 'utf8'))
  } catch {
    return false
  }
}
