// `existsSync` is also false after an I/O error or without permission, which must not count as absence.
import { readdirSync, statSync } from 'node:fs'

/** @throws If the file system cannot tell. */
export function isPresent(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false }) !== undefined
}

/** For a file that stops work: if the file system cannot tell, it counts as present. */
export function mayBePresent(path: string): boolean {
  try {
    return isPresent(path)
  } catch {
    return true
  }
}

/** The entries of a directory that may not exist yet. */
export function namesIn(directory: string): readonly string[] {
  return isPresent(directory) ? readdirSync(directory) : []
}
