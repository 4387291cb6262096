import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

// Reads and writes refs on disk: one file each under `refs/`, or a line in `packed-refs`. See gitrepository-layout(5).

/** A subset of git-check-ref-format(1): rejects invalid names and anything that could escape the directory. */
const NO_REF_NAME = /[\s~^:?*[\\\0]|\.\.|\/\/|@\{|(^|\/)\.|\.lock(\/|$)|[./]$/

export function isRefName(name: string): boolean {
  return name.startsWith('refs/') && !NO_REF_NAME.test(name)
}

/** The object that a ref points at. */
export function readRef(repository: string, ref: string): string | undefined {
  if (!isRefName(ref)) return undefined
  const file = join(repository, ref)
  const loose = statSync(file, { throwIfNoEntry: false })?.isFile() === true
  return loose ? readFileSync(file, 'utf8').trim() : packedRefs(repository).get(ref)
}

/** All refs with the objects that they point at, sorted by name. */
export function readRefs(repository: string): ReadonlyMap<string, string> {
  const refs = packedRefs(repository)
  for (const entry of readdirSync(join(repository, 'refs'), { recursive: true, withFileTypes: true })) {
    const ref = join(entry.parentPath, entry.name).slice(repository.length + 1)
    const sha = entry.isFile() ? readRef(repository, ref) : undefined
    if (sha !== undefined) refs.set(ref, sha)
  }
  return new Map([...refs].sort(([one], [other]) => (one < other ? -1 : 1)))
}

function packedRefs(repository: string): Map<string, string> {
  const file = join(repository, 'packed-refs')
  if (!existsSync(file)) return new Map()
  const lines = readFileSync(file, 'utf8').matchAll(/^([0-9a-f]{40}) (.+)$/gm)
  return new Map([...lines].map(([, sha = '', ref = '']) => [ref, sha]))
}

/**
 * Creates or updates a ref, under the same lock file that `git` uses.
 * @param before - The expected current value; `undefined` if the ref must not exist.
 * @returns `false` if the value differs, the ref is locked, or the name conflicts with another ref.
 */
export function moveRef(repository: string, ref: string, after: string, before: string | undefined): boolean {
  const file = join(repository, ref)
  const lock = `${file}.lock`
  const taken = [...readRefs(repository).keys()]
  if (!isRefName(ref) || taken.some((other) => other.startsWith(`${ref}/`) || ref.startsWith(`${other}/`))) return false
  mkdirSync(dirname(file), { recursive: true })
  try {
    writeFileSync(lock, `${after}\n`, { flag: 'wx' })
  } catch (error) {
    if (error instanceof Error && 'code' in error && error.code === 'EEXIST') return false
    throw error
  }
  const moves = readRef(repository, ref) === before
  // Deleting other refs may have left an empty directory at this path.
  if (moves && statSync(file, { throwIfNoEntry: false })?.isDirectory() === true) rmSync(file, { recursive: true })
  if (moves) renameSync(lock, file)
  else rmSync(lock)
  return moves
}
