import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { deflateSync, inflateSync } from 'node:zlib'

// A loose Git object: `type SP length NUL content`, deflated and named by its SHA-1. Objects are read and written
// synchronously: each is one small file, and spawning `git` costs a hundred times more.

export interface GitObject {
  readonly sha: string
  readonly type: 'blob' | 'tree' | 'commit' | 'tag'
  readonly content: Buffer
}

/** Larger than any object in a simulated repository. */
const MAX_OBJECT_BYTES = 256 * 1024 * 1024

let written = 0

/** @returns The object id. An existing object is left unchanged. */
export function writeObject(repository: string, type: GitObject['type'], content: string | Buffer): string {
  const bytes = Buffer.from(content)
  const whole = Buffer.concat([Buffer.from(`${type} ${bytes.length}\0`), bytes])
  const sha = createHash('sha1').update(whole).digest('hex')
  const file = fileOf(repository, sha)
  if (existsSync(file)) return sha
  const folder = join(file, '..')
  mkdirSync(folder, { recursive: true })
  // `git` treats files with this prefix as incomplete objects.
  const unfinished = join(folder, `tmp_obj_${process.pid}_${(written += 1)}`)
  writeFileSync(unfinished, deflateSync(whole, { level: 1 }), { mode: 0o444 })
  renameSync(unfinished, file)
  return sha
}

/** @param sha - A full object id. */
export function readObject(repository: string, sha: string): GitObject | undefined {
  const file = fileOf(repository, sha)
  if (!existsSync(file)) return undefined
  const whole = inflateSync(readFileSync(file), { maxOutputLength: MAX_OBJECT_BYTES })
  const end = whole.indexOf(0)
  const [type] = whole.toString('utf8', 0, end).split(' ')
  return { sha, type: type as GitObject['type'], content: whole.subarray(end + 1) }
}

function fileOf(repository: string, sha: string): string {
  return join(repository, 'objects', sha.slice(0, 2), sha.slice(2))
}
