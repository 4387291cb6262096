import { existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { Problem } from '../../src/core/base/problem.ts'
import type { Repository } from '../../src/core/spec/cluster-spec.ts'
import type { Keystore } from '../state/keystore.ts'
import { runCommand } from './run-command.ts'

/** A typical fetch takes seconds. A hanging server must not block a job forever. */
const GIT_TIMEOUT_MS = 120_000
/** Largest file that is read from a commit. */
export const MAX_FILE_BYTES = 1024 * 1024
/** Cached files: the specs of recently applied clusters, which are read every minute. */
const CACHED_FILES = 32
/** Cached ancestry checks. The same ones repeat while an engine catches up. */
const CACHED_ANCESTRY_CHECKS = 1_024

/** The runner follows the branch in its enrollment record, which the app cannot change. */
export const CHANGED_BRANCH_REMEDY =
  'If the default branch was renamed or replaced, restart `slipway up`; or enroll a separate runner again with a new token, and restart it.'

/**
 * The runner's own bare copy of a repository, fetched with its own read-only key and a pinned host key. Nothing from
 * the repository is executed or checked out: no hooks, submodules, filters or LFS.
 *
 * Commits are immutable, so results about them are cached. The branch tip is not: `fetch` always contacts the remote.
 */
export interface GitMirror {
  /** Fetches the branch and returns its tip. */
  fetch(): Promise<string>
  /** What `fetch` last returned in this process. */
  lastTip(): string | undefined
  /** Whether a commit has been fetched. */
  has(commit: string): Promise<boolean>
  /** Whether `ancestor` is in the history of `commit`. */
  isAncestor(ancestor: string, commit: string): Promise<boolean>
  /**
   * Reads a regular file. Returns `undefined` if it is missing, larger than `MAX_FILE_BYTES`, a symbolic link or a
   * submodule.
   */
  readFile(commit: string, path: string): Promise<string | undefined>
  /**
   * The paths of the files in a commit that contain an alphanumeric string. Never cached, because an empty result
   * causes an identity to be dropped.
   */
  filesWith(commit: string, text: string): Promise<readonly string[]>
}

/** A file, symbolic link or submodule of a commit. */
export interface TreeEntry {
  readonly path: string
  readonly id: string
  /** In bytes. Only a regular file has one. */
  readonly size: number | undefined
}

/** Reads many files with few processes. */
export interface GitTrees {
  listTree(commit: string): Promise<readonly TreeEntry[]>
  /** The contents of blobs, by ID. Together they must be smaller than a command's output may be. */
  readBlobs(ids: readonly string[]): Promise<ReadonlyMap<string, Buffer>>
}

/** @param signal - Kills a running fetch. */
export function gitMirror(
  directory: string,
  repository: Repository,
  keyFile: string,
  keys: Keystore,
  signal?: AbortSignal,
): GitMirror & GitTrees {
  const knownHosts = join(directory, 'known_hosts')
  const bare = join(directory, 'mirror.git')
  const branch = `refs/heads/${repository.branch}`
  const environment = gitEnvironment(keyFile, knownHosts)
  const fetchBranch = async (): Promise<void> => {
    if (!/^ssh:\/\/[\w.@:[\]-]+\/[\w./~-]+$/.test(repository.sshUrl))
      throw new Problem({ code: 'git.url', what: `"${repository.sshUrl}" is not an ssh:// address`, retry: 'never' })
    mkdirSync(directory, { recursive: true, mode: 0o700 })
    keys.write(relativeTo(keys.directory, knownHosts), repository.knownHosts.map((line) => `${line}\n`).join(''))
    if (!existsSync(join(bare, 'HEAD'))) await runGit(['init', '--quiet', '--bare', bare], environment)
    const options = ['--quiet', '--no-tags', '--no-recurse-submodules', '--prune']
    const fetch = ['fetch', ...options, '--', repository.sshUrl, `+${branch}:${branch}`]
    await runGit(['--git-dir', bare, ...fetch], environment, signal)
  }
  /** Git never refetches objects that a corrupt copy appears to have. */
  const reclone = async (): Promise<void> => {
    rmSync(bare, { recursive: true, force: true })
    await fetchBranch()
  }
  let last: Promise<unknown> = Promise.resolve()
  /** Serializes fetches, which would otherwise compete for the branch's lock. */
  const serialized = (fetch: () => Promise<void>): Promise<void> => {
    const fetched = last.then(fetch)
    last = fetched.catch(() => undefined)
    return fetched
  }
  const git = (args: readonly string[], input?: string): Promise<Buffer> => {
    const load = (): Promise<Buffer> => runGit(['--git-dir', bare, ...args], environment, undefined, input)
    return load().catch(async (error: unknown) => {
      if (!isCorruption(error)) throw error
      await serialized(reclone)
      return load()
    })
  }
  const hex = (commit: string): string => {
    if (!/^[0-9a-f]{40}$/.test(commit))
      throw new Problem({ code: 'git.commit', what: `"${commit}" is not a commit id`, retry: 'never' })
    return commit
  }
  const ancestry = lruCache<boolean>(CACHED_ANCESTRY_CHECKS)
  const files = lruCache<string | undefined>(CACHED_FILES)
  let lastTip: string | undefined
  return {
    lastTip: () => lastTip,
    async fetch() {
      await serialized(() =>
        fetchBranch().catch((error: unknown) => {
          if (!isCorruption(error)) throw error
          return reclone()
        }),
      )
      const tip = fetchedTip(bare) ?? (await git(['rev-parse', '--verify', branch])).toString().trim()
      // The tip exists, so it is its own ancestor.
      await ancestry(`${tip} ${tip}`, async () => true)
      lastTip = tip
      return tip
    },
    async has(commit) {
      // Only a hit is cached, because the next fetch may bring the commit.
      const find = (): Promise<boolean> =>
        git(['rev-parse', '--quiet', '--verify', `${commit}^{commit}`]).then(() => true)
      return ancestry(`${hex(commit)} ${commit}`, find).catch((error: unknown) => {
        if (error instanceof GitExit && error.exit === 1) return false
        throw error
      })
    },
    isAncestor: async (ancestor, commit) =>
      ancestry(`${hex(ancestor)} ${hex(commit)}`, () =>
        git(['merge-base', '--is-ancestor', ancestor, commit]).then(
          () => true,
          (error: unknown) => {
            if (error instanceof GitExit && error.exit === 1) return false
            throw error
          },
        ),
      ),
    readFile: async (commit, path) =>
      files(`${hex(commit)} ${path}`, async () => {
        const listing = (await git(['ls-tree', '-z', '-l', '--full-tree', commit, '--', path])).toString()
        for (const line of listing.split('\0')) {
          // Git prints the size of a corrupt blob as `BAD`.
          const [, mode, blob, size, name] = /^(\d+) blob ([0-9a-f]+)\s+(\w+)\t(.*)$/s.exec(line) ?? []
          if (name !== path || blob === undefined || (mode !== '100644' && mode !== '100755')) continue
          return Number(size) > MAX_FILE_BYTES ? undefined : (await git(['cat-file', 'blob', blob])).toString()
        }
        return undefined
      }),
    async listTree(commit) {
      const listing = (await git(['ls-tree', '-r', '-z', '-l', '--full-tree', hex(commit)])).toString()
      return listing.split('\0').flatMap((line) => {
        const [, mode = '', id, size, path] = /^(\d+) \w+ ([0-9a-f]+)\s+(\S+)\t(.*)$/s.exec(line) ?? []
        if (id === undefined || path === undefined) return []
        return { path, id, size: mode.startsWith('100') ? Number(size) : undefined }
      })
    },
    async readBlobs(ids) {
      const output = await git(['cat-file', '--batch'], ids.map((id) => `${hex(id)}\n`).join(''))
      let offset = 0
      const blobs = ids.map((id) => {
        const start = output.indexOf('\n', offset) + 1
        const size = /^\w+ blob (\d+)\n$/.exec(output.toString('latin1', offset, start))?.[1]
        if (size === undefined) throw new GitExit(1, `git cat-file: blob ${id} is missing`)
        offset = start + Number(size) + 1
        return [id, output.subarray(start, offset - 1)] as const
      })
      return new Map(blobs)
    },
    async filesWith(commit, text) {
      if (!/^[A-Za-z0-9]{1,4000}$/.test(text))
        throw new Problem({ code: 'git.text', what: 'the search text must be alphanumeric', retry: 'never' })
      const found = await git(['grep', '--files-with-matches', '-z', '-F', '-e', text, hex(commit), '--']).catch(
        (error: unknown) => {
          if (error instanceof GitExit && error.exit === 1) return Buffer.alloc(0)
          throw error
        },
      )
      const prefix = `${commit}:`
      return found
        .toString()
        .split('\0')
        .flatMap((entry) => (entry.startsWith(prefix) ? [entry.slice(prefix.length)] : []))
    },
  }
}

/**
 * The commit that Git recorded for the last fetch, or `undefined` unless there is exactly one.
 * @see https://git-scm.com/docs/git-fetch (FETCH_HEAD)
 */
function fetchedTip(bare: string): string | undefined {
  const file = join(bare, 'FETCH_HEAD')
  return existsSync(file) ? /^([0-9a-f]{40})\t[^\n]*\n$/.exec(readFileSync(file, 'utf8'))?.[1] : undefined
}

/** An LRU cache. Errors are not cached. */
function lruCache<T>(limit: number): (key: string, load: () => Promise<T>) => Promise<T> {
  const entries = new Map<string, T>()
  return async (key, load) => {
    const known = entries.has(key)
    const value = known ? (entries.get(key) as T) : await load()
    // Reinsert the entry, so that it is evicted last.
    entries.delete(key)
    entries.set(key, value)
    for (const oldest of entries.keys()) if (entries.size > limit) entries.delete(oldest)
    return value
  }
}

/** Git's errors for a corrupt repository. A power loss can leave empty files or a stale ref lock. */
const CORRUPT =
  /object \w+ \(stored in .* is corrupt|did not send all necessary objects|not a git repo|\.lock': File exists/

const NO_SUCH_BRANCH = /couldn't find remote ref/i

/** How OpenSSH and forges reject a key for a repository. A lost connection matches none of these. */
const REFUSED = /Permission denied \(|repository .*not found|could not be found|access denied|unauthorized/i

/**
 * Lists a repository's branches with a key, to prove that a deploy key works before a cluster depends on it.
 * @throws Problem `git.refused` if the server rejects the key, otherwise `git.unreachable`. Both quote Git's error.
 */
export async function probeRepository(repository: Repository, keyFile: string, knownHostsFile: string): Promise<void> {
  await runGit(
    ['ls-remote', '--quiet', '--heads', '--', repository.sshUrl, repository.branch],
    gitEnvironment(keyFile, knownHostsFile),
  ).catch((error: unknown) => {
    if (!(error instanceof GitExit) || !REFUSED.test(error.what)) throw error
    throw new Problem({ ...error.toJSON(), code: 'git.refused' }, { cause: error })
  })
}

/** A minimal environment, so that no user or system configuration of Git or SSH applies. */
function gitEnvironment(keyFile: string, knownHosts: string): Readonly<Record<string, string>> {
  const options = [
    '-F',
    '/dev/null',
    '-o',
    `IdentityFile=${sshPath(keyFile)}`,
    '-o',
    'IdentitiesOnly=yes',
    '-o',
    'IdentityAgent=none',
    '-o',
    'StrictHostKeyChecking=yes',
    '-o',
    `UserKnownHostsFile=${sshPath(knownHosts)}`,
    '-o',
    'GlobalKnownHostsFile=/dev/null',
    '-o',
    'BatchMode=yes',
    '-o',
    'ConnectTimeout=15',
    '-o',
    'ServerAliveInterval=15',
  ]
  return {
    PATH: process.env['PATH'] ?? '/usr/bin:/bin',
    HOME: '/nonexistent',
    LC_ALL: 'C',
    GIT_CONFIG_NOSYSTEM: '1',
    GIT_CONFIG_GLOBAL: '/dev/null',
    GIT_TERMINAL_PROMPT: '0',
    GIT_ALLOW_PROTOCOL: 'ssh',
    GIT_LFS_SKIP_SMUDGE: '1',
    GIT_SSH_COMMAND: ['ssh', ...options].map(quoted).join(' '),
    GIT_SSH_VARIANT: 'ssh',
  }
}

function quoted(word: string): string {
  return /^[\w./=:-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`
}

class GitExit extends Problem {
  readonly exit: number
  constructor(exit: number, what: string) {
    super({
      code: 'git.unreachable',
      what,
      remedy: NO_SUCH_BRANCH.test(what)
        ? CHANGED_BRANCH_REMEDY
        : 'Check that the key is registered for the repository and that the host key is the one expected.',
      retry: 'now',
    })
    this.exit = exit
  }
}

function isCorruption(error: unknown): boolean {
  return error instanceof GitExit && CORRUPT.test(error.what)
}

/** Git must start nothing else after a fetch: no hooks and no maintenance, not even a check for it. */
const SETTINGS = [
  'core.hooksPath=/dev/null',
  'core.fsync=all',
  'protocol.version=2',
  'gc.auto=0',
  'maintenance.auto=false',
].flatMap((setting) => ['-c', setting])

async function runGit(
  args: readonly string[],
  env: Readonly<Record<string, string>>,
  signal?: AbortSignal,
  input = '',
): Promise<Buffer> {
  const ended = await runCommand('git', [...SETTINGS, ...args], {
    env,
    input,
    timeoutMs: GIT_TIMEOUT_MS,
    ...(signal && { signal }),
  }).catch((cause: unknown) => {
    signal?.throwIfAborted()
    const remedy = 'Install git and the OpenSSH client on the runner.'
    throw new Problem({ code: 'git.missing', what: 'cannot start git', remedy, retry: 'never' }, { cause })
  })
  if (ended.exit === 0) return ended.output
  throw new GitExit(ended.exit, `git ${args.find((arg) => /^[a-z-]+$/.test(arg)) ?? ''}: ${ended.message}`)
}

function relativeTo(directory: string, path: string): string {
  return path.startsWith(`${directory}/`) ? path.slice(directory.length + 1) : path
}

/** In an option, ssh splits a path at spaces and expands `%`. */
function sshPath(path: string): string {
  return `"${path.replaceAll('%', '%%').replace(/["\\]/g, '\\$&')}"`
}
