import type { CommitObject } from './git-objects.ts'

type Read = (sha: string) => Promise<CommitObject>

/** A commit and its ancestors, newest first, in `git rev-list` order. */
export async function history(
  read: Read,
  sha: string,
  { without = new Set(), limit = Infinity }: { readonly without?: ReadonlySet<string>; readonly limit?: number } = {},
): Promise<ReadonlySet<string>> {
  const listed = new Set<string>()
  const seen = new Set([...without, sha])
  let next = without.has(sha) ? [] : [await read(sha)]
  while (listed.size < limit) {
    const newest = next.reduce<CommitObject | undefined>(
      (one, other) => (one === undefined || other.committer.date > one.committer.date ? other : one),
      undefined,
    )
    if (newest === undefined) break
    listed.add(newest.sha)
    const parents = newest.parents.filter((parent) => !seen.has(parent))
    for (const parent of parents) seen.add(parent)
    next = [...next.filter((commit) => commit !== newest), ...(await Promise.all(parents.map(read)))]
  }
  return listed
}

/** The best common ancestor, as `git merge-base` returns it. */
export async function mergeBase(read: Read, one: string, other: string): Promise<string | undefined> {
  const [mine, theirs] = await Promise.all([history(read, one), history(read, other)])
  const common = await Promise.all([...mine].filter((sha) => theirs.has(sha)).map(read))
  const older = new Set(common.flatMap(({ parents }) => parents))
  return common.find(({ sha }) => !older.has(sha))?.sha
}
