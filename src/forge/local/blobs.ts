import { Problem } from '../../core/model/problem.ts'
import { gitFed } from './git.ts'

/** What is taken from one process; half of what git may print. */
const BYTES_AT_ONCE = 16 * 1024 * 1024
/** Most that git prints beside the content of a blob: its id, its type and its size. */
const HEADER_BYTES = 100

/**
 * Reads blobs, many with one process. One that is not there is absent.
 * @param sizes - Blob id → bytes, as a listing of a commit tells them; none above 16 MiB.
 * @throws Problem `git.failed` with git's words, when one is broken above all.
 */
export async function readBlobs(
  root: string,
  sizes: ReadonlyMap<string, number>,
): Promise<ReadonlyMap<string, Buffer>> {
  const found = new Map<string, Buffer>()
  for (const some of portions(sizes)) {
    const result = await gitFed(`${some.join('\n')}\n`, root, 'cat-file', '--batch')
    if (!result.ok)
      throw new Problem({ code: 'git.failed', what: `git cat-file: ${result.words}`, where: root, retry: 'never' })
    for (const [blob, content] of batch(result.output)) found.set(blob, content)
  }
  return found
}

function* portions(sizes: ReadonlyMap<string, number>): Iterable<readonly string[]> {
  let some: string[] = []
  let bytes = 0
  for (const [blob, size] of sizes) {
    if (some.length > 0 && bytes + size + HEADER_BYTES > BYTES_AT_ONCE) {
      yield some
      some = []
      bytes = 0
    }
    some.push(blob)
    bytes += size + HEADER_BYTES
  }
  if (some.length > 0) yield some
}

/**
 * The blobs in what `git cat-file --batch` printed: a line of id, type and size before each, a line end after it.
 * @see https://git-scm.com/docs/git-cat-file (BATCH OUTPUT)
 */
function* batch(output: Buffer): Iterable<readonly [blob: string, content: Buffer]> {
  for (let at = 0; at < output.length;) {
    const end = output.indexOf('\n', at)
    const header = output.toString('latin1', at, end === -1 ? output.length : end)
    if (header.endsWith(' missing')) {
      at = end + 1
      continue
    }
    const [, blob, size] = /^([0-9a-f]{40,64}) blob (\d+)$/.exec(header) ?? []
    if (blob === undefined || end === -1)
      throw new Problem({ code: 'git.failed', what: `git cat-file said ${JSON.stringify(header)}`, retry: 'never' })
    at = end + 1 + Number(size)
    yield [blob, output.subarray(end + 1, at)]
    at += 1
  }
}
