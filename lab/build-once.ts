import { existsSync, mkdirSync, renameSync, rmSync } from 'node:fs'
import { dirname } from 'node:path'
import { lock } from './lock.ts'

/**
 * Builds a directory atomically unless it exists. Concurrent callers wait for each other, and an interrupted build does
 * not count as complete.
 * @param make - Creates and fills the temporary directory that it is given.
 */
export async function buildOnce(folder: string, make: (making: string) => Promise<void>): Promise<string> {
  if (existsSync(folder)) return folder
  mkdirSync(dirname(folder), { recursive: true })
  await using _ = await lock(`${folder}.lock`)
  if (existsSync(folder)) return folder
  const making = `${folder}.making`
  rmSync(making, { recursive: true, force: true })
  try {
    await make(making)
    renameSync(making, folder)
  } finally {
    rmSync(making, { recursive: true, force: true })
  }
  return folder
}
