import { execFile } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { GitRepository } from '../../git/repository.ts'

/** Maps Git URLs on the simulated LAN to URLs that this process can reach. */
export interface GitAccess {
  /** Returns the URL to dial; by default, the same one. */
  resolve(url: string): string
}

export interface GitRemote {
  readonly url: string
  /** Full name, e.g. `refs/heads/main`; `HEAD` for the default branch. */
  readonly ref: string
  readonly identity?: string
  readonly knownHosts?: string
  readonly username?: string
  readonly password?: string
}

export interface Tree {
  readonly commit: string
  /** File contents by `/`-separated path from the repository root. */
  readonly files: ReadonlyMap<string, string>
}

export type GitFailure = 'host-key' | 'key-refused' | 'no-ref' | 'no-repository' | 'unreachable'

/** A failed Git operation, classified by the cases that controllers' messages distinguish. */
export class GitError extends Error {
  readonly trouble: GitFailure

  constructor(trouble: GitFailure, message: string) {
    super(message)
    this.name = 'GitError'
    this.trouble = trouble
  }
}

/** A Git server on loopback responds in milliseconds; a hung one must not block a controller. */
const GIT_TIMEOUT_MS = 20_000
/** More than any simulated manifest repository contains. */
const MAX_FILES = 2_000
const MAX_OUTPUT_BYTES = 4 * 1_048_576

/** The commit that the remote ref currently points to. */
export function remoteCommit(remote: GitRemote): Promise<string> {
  return withCredentials(remote, async (run) => {
    const out = await run(['ls-remote', '--exit-code', remote.url, remote.ref, `${remote.ref}^{}`])
    const lines = out.trim().split('\n')
    // An annotated tag's commit is on the second line, under its peeled name.
    return (lines.find((line) => line.endsWith('^{}')) ?? lines[0] ?? '').slice(0, 40)
  })
}

/** A shallow clone of the ref, read into memory; nothing stays on disk. */
export function fetchTree(remote: GitRemote): Promise<Tree> {
  return withCredentials(remote, async (run, folder) => {
    const repository = GitRepository.create(join(folder, 'work'), 'main', FETCHED)
    const flags = ['--quiet', '--depth', '1', '--no-tags', '--no-auto-maintenance']
    await run(['-C', repository.directory, 'fetch', ...flags, remote.url, `+${remote.ref}:${FETCHED}`])
    const commit = await repository.resolve(FETCHED)
    if (commit === undefined) throw new GitError('no-ref', `${remote.ref} is not a commit`)
    return { commit, files: await readTree(repository, commit) }
  })
}

const FETCHED = 'refs/fetched/tree'

async function readTree(repository: GitRepository, commit: string): Promise<ReadonlyMap<string, string>> {
  const entries = await repository.tree(commit, { recursive: true })
  const files = entries.filter(({ mode }) => mode.startsWith('100'))
  if (files.length > MAX_FILES) throw new Error(`a simulated checkout holds at most ${MAX_FILES} files`)
  const texts = files.map(async ({ path, sha }) => [path, (await repository.blob(sha)).toString('utf8')] as const)
  return new Map(await Promise.all(texts))
}

/** Writes the key and host keys with mode 0600 to a temporary directory. No other SSH configuration is read. */
async function withCredentials<T>(
  remote: GitRemote,
  action: (run: (argv: readonly string[]) => Promise<string>, folder: string) => Promise<T>,
): Promise<T> {
  const folder = await mkdtemp(join(tmpdir(), 'sim-checkout-'))
  try {
    const key = join(folder, 'identity')
    const hosts = join(folder, 'known_hosts')
    const identity = remote.identity ?? ''
    await writeFile(key, identity === '' || identity.endsWith('\n') ? identity : `${identity}\n`, { mode: 0o600 })
    await writeFile(hosts, remote.knownHosts ?? '', { mode: 0o600 })
    const basic =
      remote.password === undefined
        ? undefined
        : Buffer.from(`${remote.username ?? 'git'}:${remote.password}`).toString('base64')
    const environment = {
      PATH: process.env['PATH'] ?? '',
      HOME: folder,
      GIT_CONFIG_NOSYSTEM: '1',
      GIT_CONFIG_GLOBAL: '/dev/null',
      GIT_TERMINAL_PROMPT: '0',
      LC_ALL: 'C',
      GIT_SSH_COMMAND: `ssh -F /dev/null -i '${key}' -o IdentitiesOnly=yes -o BatchMode=yes -o StrictHostKeyChecking=yes -o UserKnownHostsFile='${hosts}' -o GlobalKnownHostsFile=/dev/null -o ConnectTimeout=10`,
      ...(basic === undefined
        ? {}
        : {
            GIT_CONFIG_COUNT: '1',
            GIT_CONFIG_KEY_0: 'http.extraHeader',
            GIT_CONFIG_VALUE_0: `Authorization: Basic ${basic}`,
          }),
    }
    const run = (argv: readonly string[]) =>
      new Promise<string>((resolve, reject) => {
        execFile(
          'git',
          [...argv],
          { env: environment, timeout: GIT_TIMEOUT_MS, maxBuffer: MAX_OUTPUT_BYTES },
          (error, stdout, stderr) => (error === null ? resolve(stdout) : reject(gitError(stderr, error.code))),
        )
      })
    return await action(run, folder)
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}

function gitError(stderr: string, code: unknown): GitError {
  const last = stderr.trim().split('\n').at(-1) ?? ''
  if (/host key verification failed|host identification has changed|No \S+ host key is known/i.test(stderr))
    return new GitError('host-key', stderr)
  if (/permission denied|authentication failed|could not read Username/i.test(stderr))
    return new GitError('key-refused', stderr)
  if (/couldn't find remote ref|remote branch .* not found/i.test(stderr) || (code === 2 && stderr === ''))
    return new GitError('no-ref', last)
  if (/repository .*not found|does not appear to be a git repository|could not be found/i.test(stderr))
    return new GitError('no-repository', last)
  return new GitError('unreachable', last)
}
