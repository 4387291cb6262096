import { Problem } from '../../core/base/problem.ts'
import type { ForgeReader, RepoInfo, RepoRef } from '../../ports/forge.ts'
import { changedPaths } from '../changed-paths.ts'
import { type BlobContent, fileReader, type FileSource, isBinary } from '../file-reader.ts'
import { readBlobs } from './blobs.ts'
import { gitLine } from './git.ts'
import { type FileAtCommit, filesAtCommit, type WorkingCopy, linksAtCommit } from './working-copy.ts'

/** The one repository of a working copy. */
export const LOCAL: RepoRef = { forge: 'local', id: 'local' }

/**
 * A read-only forge over a working copy, through `git`. It has no pull requests, comments or users: the local user
 * decides, and the CLI prints the results.
 */
export function localForge(copy: WorkingCopy): ForgeReader {
  const { root } = copy
  const listings: Listings = new Map()
  const info = async (): Promise<RepoInfo> => {
    const { origin, repository } = copy
    if (origin === undefined || repository === undefined) throw noOrigin(root, copy)
    return {
      ...LOCAL,
      fullName: origin.path,
      webUrl: origin.webUrl,
      defaultBranch: repository.branch,
      git: repository,
    }
  }
  return {
    name: 'local',
    repositories: async () => [await info()],
    repository: async (repo) => {
      if (repo.forge === LOCAL.forge && repo.id === LOCAL.id) return info()
      throw new Problem({
        code: 'forge.not-found',
        what: `repository ${repo.forge}/${repo.id} is not this working copy`,
        retry: 'never',
      })
    },
    branchHead: (_repo, branch) =>
      gitLine(root, 'rev-parse', '--verify', '--quiet', `refs/heads/${branch}^{commit}`).then(
        (head) => head ?? gitLine(root, 'rev-parse', '--verify', '--quiet', `refs/remotes/origin/${branch}^{commit}`),
      ),
    listLinks: (_repo, commit) => linksAtCommit(root, commitId(commit)),
    async listFiles(_repo, commit, prefix) {
      const files = await filesAtCommit(root, commitId(commit), [prefix])
      if (prefix === '') listings.set(commit, files)
      return blobsOf(files)
    },
    // The CLI is not bound by a server's memory.
    ...fileReader(localFiles(root, listings), Infinity),
    mergeBase: (_repo, a, b) => gitLine(root, 'merge-base', commitId(a), commitId(b)),
    async changedFiles(_repo, base, head) {
      const mergeBase = await gitLine(root, 'merge-base', commitId(base), commitId(head))
      const before =
        mergeBase === undefined ? new Map<string, string>() : blobsOf(await filesAtCommit(root, mergeBase, ['']))
      return changedPaths(before, blobsOf(await filesAtCommit(root, commitId(head), [''])))
    },
    pullRequest: async () => undefined,
    openPullRequests: async () => [],
    mergedSince: async () => [],
    comment: async () => undefined,
    commentsSince: async () => [],
    permission: async (_repo, login) => ({ login, level: 'none', bot: false }),
  }
}

/** The error for a command that needs to know where the repository is hosted. */
export function noOrigin(root: string, copy: Partial<WorkingCopy> = {}): Problem {
  const { underGit = true, unsupportedOrigin: unreadOrigin } = copy
  if (unreadOrigin !== undefined)
    return new Problem({
      code: 'git.no-origin',
      what: `the remote "origin" of ${root} is "${unreadOrigin}", which is not a hosted repository that the GitOps engine can fetch`,
      remedy: 'Set it to the URL on GitHub, GitLab or Gitea: git remote set-url origin git@github.com:OWNER/NAME.git',
      retry: 'never',
    })
  return new Problem({
    code: 'git.no-origin',
    what: `the repository at ${root} has no remote "origin", so the GitOps engine has no URL to fetch from`,
    remedy: `Add it: ${underGit ? '' : 'git init; '}git remote add origin git@github.com:OWNER/NAME.git`,
    retry: 'never',
  })
}

/** All files of the commits that were listed in full, so that reading them needs no further `git ls-tree`. */
type Listings = Map<string, ReadonlyMap<string, FileAtCommit>>

function localFiles(root: string, listings: Listings): FileSource {
  return {
    async stat(_repo, commit, paths) {
      const present = listings.get(commit) ?? (await filesAtCommit(root, commitId(commit), paths))
      return paths.flatMap((path) => {
        const file = present.get(path)
        return file === undefined ? [] : [{ path, ...file }]
      })
    },
    async read(_repo, _commit, files) {
      const contents = await readBlobs(root, new Map(files.map(({ blob, bytes }) => [blob, bytes])))
      return new Map(
        files.map(({ path, blob }): [string, BlobContent] => {
          const content = contents.get(blob)
          if (content === undefined)
            throw new Problem({
              code: 'git.failed',
              what: `the content of ${path} is missing from the repository`,
              where: root,
              remedy: 'Run git fsck, or clone the repository again.',
              retry: 'never',
            })
          return [blob, isBinary(content) ? { kind: 'binary' } : { kind: 'text', text: content.toString() }]
        }),
      )
    },
  }
}

/** Path → blob id. */
function blobsOf(files: ReadonlyMap<string, FileAtCommit>): ReadonlyMap<string, string> {
  return new Map([...files].map(([path, { blob }]) => [path, blob]))
}

function commitId(commit: string): string {
  if (/^[0-9a-f]{40,64}$/.test(commit)) return commit
  throw new Problem({ code: 'git.commit', what: `"${commit}" is not a commit id`, retry: 'never' })
}
