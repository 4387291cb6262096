import * as z from 'zod'
import { Problem } from '../../core/base/problem.ts'
import type { RepoRef } from '../../ports/forge.ts'
import { CommitListings, type TreeEntry } from '../commit-listings.ts'
import { isRegularFile } from '../file-reader.ts'
import { withRetry } from '../forge-problem.ts'
import { LimitedCache } from '../limited-cache.ts'
import { type GitlabClient, unlessMissing } from './client.ts'

/** Paths in all cached directory listings together. */
const CACHED_PATHS = 100_000
/** A listing that fills all these pages may be incomplete, so it is rejected. */
const MAX_PAGES = 100
const PER_PAGE = 100

const Tree = z.array(z.looseObject({ path: z.string(), type: z.string(), mode: z.string(), id: z.string() }))

export interface GitlabTrees {
  readonly listings: CommitListings
  /** Blob IDs of the files below a directory, by path. The root is listed without its subdirectories. */
  readonly listDirectory: (repo: RepoRef, commit: string, prefix: string) => Promise<ReadonlyMap<string, string>>
}

/** Cached listings of commits and directories. GitLab's 404 gives an empty one. */
export function gitlabTrees(client: GitlabClient): GitlabTrees {
  const directories = new LimitedCache<ReadonlyMap<string, string>>(CACHED_PATHS, ({ size }) => size)

  async function fetchTree(
    repo: RepoRef,
    commit: string,
    prefix: string,
    recursive: boolean,
  ): Promise<readonly TreeEntry[]> {
    const listed = await unlessMissing(
      withRetry(() =>
        client.request('listing files', Tree, () =>
          client.api.Repositories.allRepositoryTrees(Number(repo.id), {
            ref: commit,
            path: prefix,
            recursive,
            perPage: PER_PAGE,
            pagination: 'keyset',
            maxPages: MAX_PAGES,
          }),
        ),
      ),
    )
    if ((listed?.length ?? 0) >= MAX_PAGES * PER_PAGE)
      throw new Problem({
        code: 'forge.tree-too-large',
        what: `${prefix === '' ? 'the repository' : `${prefix}/`} has ${MAX_PAGES * PER_PAGE} or more files and directories, too many to list`,
        remedy:
          prefix === ''
            ? 'Move files that are unrelated to clusters to another repository.'
            : `Keep fewer files in ${prefix}/.`,
        retry: 'never',
      })
    return (listed ?? []).map((entry) => ({ path: entry.path, mode: entry.mode, id: entry.id }))
  }
  const listDirectory = (repo: RepoRef, commit: string, prefix: string): Promise<ReadonlyMap<string, string>> =>
    directories.get(`${repo.id}/${commit}/${prefix}`, async () => {
      const files = (await fetchTree(repo, commit, prefix, prefix !== '')).filter(({ mode }) => isRegularFile(mode))
      return new Map(files.map((entry) => [entry.path, entry.id]))
    })
  const listings = new CommitListings({
    all: (repo, commit) => fetchTree(repo, commit, '', true),
    children: (repo, commit, directory) => fetchTree(repo, commit, directory?.path ?? '', false),
  })

  return { listings, listDirectory }
}
