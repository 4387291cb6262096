import { lstatSync, readdirSync, realpathSync } from 'node:fs'
import { join } from 'node:path'
import { Problem } from '../../core/model/problem.ts'
import type { Repository } from '../../core/spec/cluster-spec.ts'
import { git, gitLine } from './git.ts'
import { knownHosts } from './known-hosts.ts'
import { remoteAddress, withoutCredentials, type RemoteAddress } from './remote-address.ts'

/** Files below one folder that are looked at; a repository of clusters has hundreds. */
const MAX_FILES = 20_000
/** Larger files are no manifests. */
const MAX_FILE_BYTES = 1024 * 1024

/** A folder with a repository in it, as a person works on it. */
export interface WorkingCopy {
  /** Absolute path of the root; of the folder itself when it is under no Git. */
  readonly root: string
  readonly underGit: boolean
  /** Where `origin` is, when there is one and its address can be read. */
  readonly origin?: RemoteAddress
  /** The address of an `origin` that is at no forge, fit to be shown. */
  readonly unreadOrigin?: string
  /** What the engine will follow; absent without an origin. */
  readonly repository?: Repository
  readonly branch: string
  /** Nothing said which branch is the default one, and the current one was taken for it. */
  readonly branchGuessed?: true
}

/** Names that Git gives a default branch; asked in this order when the remote has not told. */
const USUAL_BRANCHES: readonly string[] = ['main', 'master']

/**
 * Finds the root of the repository that a folder belongs to, and nothing else: one question to git instead of three.
 */
export async function openFolder(folder: string): Promise<Pick<WorkingCopy, 'root' | 'underGit'>> {
  const root = await gitLine(folder, 'rev-parse', '--show-toplevel')
  return root === undefined ? { root: realpathSync(folder), underGit: false } : { root, underGit: true }
}

/**
 * Finds the repository that a folder belongs to.
 * @param knownHostsFile - Host keys of the origin, for a forge of one's own.
 */
export async function openWorkingCopy(folder: string, knownHostsFile?: string): Promise<WorkingCopy> {
  const [found, branch, url] = await Promise.all([
    openFolder(folder),
    defaultBranch(folder),
    gitLine(folder, 'remote', 'get-url', 'origin'),
  ])
  if (!found.underGit) return { ...found, branch: 'main' }
  if (url === undefined) return { ...found, ...branch }
  const origin = remoteAddress(url)
  if (origin === undefined) return { ...found, ...branch, unreadOrigin: withoutCredentials(url) }
  const keys = knownHosts(origin.host, knownHostsFile)
  return { ...found, ...branch, origin, repository: { sshUrl: origin.sshUrl, branch: branch.branch, knownHosts: keys } }
}

async function defaultBranch(folder: string): Promise<Pick<WorkingCopy, 'branch' | 'branchGuessed'>> {
  const usual = USUAL_BRANCHES.flatMap((name) => [`refs/remotes/origin/${name}`, `refs/heads/${name}`])
  const told = 'refs/remotes/origin/HEAD'
  const listed = await git(folder, 'for-each-ref', '--format=%(refname) %(symref)', told, ...usual)
  if (!listed.ok) return { branch: 'main' }
  const there = new Map<string, string>()
  for (const line of listed.output.toString().split('\n')) {
    const [ref = '', target = ''] = line.split(' ')
    there.set(ref, target)
  }
  const found = there.get(told) || usual.find((ref) => there.has(ref))
  if (found !== undefined) return { branch: found.replace(/^refs\/(?:remotes\/origin|heads)\//, '') }
  // The branch of a repository without a commit is no ref yet.
  const branch = (await gitLine(folder, 'symbolic-ref', '--quiet', '--short', 'HEAD')) ?? 'main'
  return USUAL_BRANCHES.includes(branch) ? { branch } : { branch, branchGuessed: true }
}

/** Paths of regular files as they are on disk below a folder. Symbolic links and Git's own files are left out. */
export function pathsOnDisk(root: string, prefix: string): readonly string[] {
  const paths: string[] = []
  const visit = (path: string): void => {
    const found = lstatSync(join(root, path), { throwIfNoEntry: false })
    if (found === undefined || paths.length >= MAX_FILES) return
    if (found.isFile() && found.size <= MAX_FILE_BYTES) paths.push(path)
    if (!found.isDirectory()) return
    for (const name of readdirSync(join(root, path)).sort())
      if (name !== '.git') visit(path === '' ? name : `${path}/${name}`)
  }
  visit(prefix.replace(/\/+$/, ''))
  return paths
}

/**
 * Where a path of the repository is written to.
 * @throws Problem `git.link` where a part of it is a symbolic link: any branch may bring one that leads to a file of the person.
 */
export function placeOnDisk(root: string, path: string): string {
  const parts = path.split('/')
  const parents = parts.map((_, i) => join(root, ...parts.slice(0, i + 1)))
  const link = parents.find((part) => lstatSync(part, { throwIfNoEntry: false })?.isSymbolicLink())
  if (link === undefined) return join(root, path)
  throw new Problem({
    code: 'git.link',
    what: `${path} would be written through a symbolic link, into what is not of this repository`,
    where: link,
    remedy: `Look where it leads, then take it away: rm ${link}`,
    retry: 'never',
  })
}

/** Paths given to one `git` command; far below what a command line may hold. */
const PATHS_AT_ONCE = 200

/** A file as a commit has it. */
export interface FileAtCommit {
  readonly blob: string
  readonly bytes: number
}

/** Regular text files at a commit below folders, or these files themselves, by path. */
export async function filesAtCommit(
  root: string,
  commit: string,
  prefixes: readonly string[],
): Promise<ReadonlyMap<string, FileAtCommit>> {
  const files = new Map<string, FileAtCommit>()
  for (let at = 0; at < prefixes.length; at += PATHS_AT_ONCE) {
    const some = prefixes.slice(at, at + PATHS_AT_ONCE).map((prefix) => prefix.replace(/\/+$/, ''))
    const wanted = some.includes('') ? [] : some
    const result = await git(root, 'ls-tree', '-r', '-z', '-l', '--full-tree', commit, '--', ...wanted)
    if (!result.ok) continue
    for (const line of result.output.toString().split('\0')) {
      const [, mode, blob, size, path] = /^(\d+) blob ([0-9a-f]+)\s+(\d+)\t(.*)$/s.exec(line) ?? []
      if (path === undefined || blob === undefined || (mode !== '100644' && mode !== '100755')) continue
      if (Number(size) <= MAX_FILE_BYTES) files.set(path, { blob, bytes: Number(size) })
    }
  }
  return files
}
