import { spawn } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gitEnvironment } from './git-environment.ts'
import {
  commitContent,
  directoryItem,
  isDirectory,
  parseCommit,
  parseNumstat,
  parseRaw,
  parseTree,
  treeContent,
  type CommitObject,
  type FileChange,
  type TreeEntry,
  type TreeItem,
} from './git-objects.ts'
import { history, mergeBase } from './history.ts'
import { readObject, writeObject, type GitObject } from './loose-objects.ts'
import { moveRef, readRef, readRefs } from './refs.ts'

/** Maximum buffered output of one `git` command. */
const MAX_OUTPUT_BYTES = 256 * 1024 * 1024

/** Size of the per-repository query cache. Objects are immutable, so entries never go stale. */
const MAX_CACHED_QUERIES = 2_000
const WHOLE_ID = /^[0-9a-f]{40}$/
/** `name`, `name^{tree}`, `name^{commit}` or `name:path`. */
const PLAIN_EXPRESSION = /^([^:^]+)(?:\^\{(commit|tree)\}|:(.*))?$/s
/** Matches the start of the `--numstat` lines, which follow the `--raw` lines. */
const NUMBERS = /(?<=\0)(\d+|-)\t(\d+|-)\t/
/** Names that are invalid in a tree, because a checkout would write outside the work tree or into `.git`. */
const NO_FILE_NAME = /^(|\.|\.\.|\.git)$/i

export const NO_COMMIT = '0'.repeat(40)

/** A change to a tree; `sha: null` deletes the path. */
export interface TreeChange {
  readonly path: string
  readonly mode: string
  readonly sha: string | null
}

/** `git` exited with a non-zero status. */
class GitCommandError extends Error {
  readonly exit: number
  readonly stderr: string

  constructor(args: readonly string[], exit: number, stderr: string) {
    super(`git ${args[0] ?? ''} ended with ${exit}: ${stderr.trim()}`)
    this.exit = exit
    this.stderr = stderr
  }
}

async function runGit(directory: string, args: readonly string[]): Promise<Buffer> {
  const child = spawn('git', args, { cwd: directory, env: gitEnvironment(), stdio: ['ignore', 'pipe', 'pipe'] })
  const chunks: Buffer[] = []
  let bytes = 0
  let stderr = ''
  child.stdout.on('data', (chunk: Buffer) => {
    bytes += chunk.length
    if (bytes > MAX_OUTPUT_BYTES) child.kill()
    else chunks.push(chunk)
  })
  child.stderr.on('data', (chunk: Buffer) => (stderr += chunk.toString('utf8')))
  const exit = await new Promise<number>((resolve, reject) => {
    child.once('error', reject)
    child.once('close', (code) => resolve(code ?? -1))
  })
  if (exit !== 0) throw new GitCommandError(args, exit, stderr)
  return Buffer.concat(chunks)
}

/**
 * A bare repository on disk, created by {@link GitRepository.create}. All objects stay loose, including pushed ones, so
 * objects and refs are read and written as files. The system's `git` serves clients and computes diffs and merges.
 */
export class GitRepository {
  readonly directory: string
  readonly #remembered = new Map<string, Promise<unknown>>()
  readonly #read = (sha: string) => this.commit(sha)

  constructor(directory: string) {
    this.directory = directory
  }

  /** Memoizes a query. Use only if the result depends on nothing but the object ids in the key. */
  #remember<Answer>(key: string, ask: () => Promise<Answer>): Promise<Answer> {
    const known = this.#remembered.get(key)
    // Each key starts with a method name, so the cached value has that method's type.
    if (known !== undefined) return known as Promise<Answer>
    const asked = ask()
    this.#remembered.set(key, asked)
    asked.catch(() => this.#remembered.delete(key))
    const [oldest] = this.#remembered.keys()
    if (this.#remembered.size > MAX_CACHED_QUERIES && oldest !== undefined) this.#remembered.delete(oldest)
    return asked
  }

  /** @param hiddenRefs - Refs that clients can fetch but not push, e.g. `refs/pull`. */
  static create(directory: string, defaultBranch: string, hiddenRefs: string): GitRepository {
    for (const part of ['objects', 'refs/heads']) mkdirSync(join(directory, part), { recursive: true })
    writeFileSync(join(directory, 'HEAD'), `ref: refs/heads/${defaultBranch}\n`)
    writeFileSync(join(directory, 'config'), config(hiddenRefs))
    return new GitRepository(directory)
  }

  /** A repository with the branches and tags of another. */
  static async clone(from: GitRepository, directory: string, branch: string, hidden: string): Promise<GitRepository> {
    const repository = GitRepository.create(directory, branch, hidden)
    await repository.#fetch(from, 'refs/heads/*:refs/heads/*', 'refs/tags/*:refs/tags/*')
    return repository
  }

  async #text(args: readonly string[]): Promise<string> {
    return (await runGit(this.directory, args)).toString('utf8')
  }

  /** Resolves a branch, tag, full ref or (abbreviated) id to a commit. */
  async resolve(revision: string): Promise<string | undefined> {
    if (revision === '' || revision.startsWith('-')) return undefined
    const names = [`refs/heads/${revision}`, `refs/tags/${revision}`, revision]
    for (const name of WHOLE_ID.test(revision) ? [revision] : names) {
      const commit = await this.objectId(`${name}^{commit}`)
      if (commit !== undefined) return commit
    }
    return undefined
  }

  /** Resolves an expression such as `main:docs/a.md` to an object id; `undefined` if it does not exist. */
  async objectId(expression: string): Promise<string | undefined> {
    return (await this.#object(expression))?.sha
  }

  async objectType(sha: string): Promise<GitObject['type'] | undefined> {
    return (await this.#object(sha))?.type
  }

  /** @param expression - In `git rev-parse` syntax. */
  async #object(expression: string): Promise<GitObject | undefined> {
    const [, name = expression, type, path] = PLAIN_EXPRESSION.exec(expression) ?? []
    const sha = WHOLE_ID.test(name)
      ? name
      : name.startsWith('refs/')
        ? readRef(this.directory, name)
        : await this.#parsed(name)
    const named = sha === undefined ? undefined : readObject(this.directory, sha)
    if (path !== undefined) return this.#below(this.#peeled(named, 'tree'), path)
    return type === undefined ? named : this.#peeled(named, type as 'commit' | 'tree')
  }

  /** Falls back to `git` for names that are neither full ids nor refs, such as `main~2` or an abbreviated id. */
  async #parsed(name: string): Promise<string | undefined> {
    if (name.startsWith('-') || name.includes('\0')) return undefined
    try {
      return (await this.#text(['rev-parse', '--verify', '--quiet', name])).trim()
    } catch (error) {
      if (error instanceof GitCommandError) return undefined
      throw error
    }
  }

  /** Peels a tag to its commit, or a commit to its tree. */
  #peeled(object: GitObject | undefined, type: 'commit' | 'tree'): GitObject | undefined {
    if (object === undefined || object.type === type) return object
    const next = { tag: 'object', commit: 'tree', tree: undefined, blob: undefined }[object.type]
    const [, sha] = new RegExp(`^${next} ([0-9a-f]{40})\n`).exec(object.content.toString('utf8')) ?? []
    return sha === undefined ? undefined : this.#peeled(readObject(this.directory, sha), type)
  }

  #below(tree: GitObject | undefined, path: string): GitObject | undefined {
    let found = tree
    for (const name of path === '' ? [] : path.split('/')) {
      const item = found?.type === 'tree' ? parseTree(found.content).get(name) : undefined
      found = item === undefined ? undefined : readObject(this.directory, item.sha)
    }
    return found
  }

  /** Refs with this prefix, e.g. `refs/heads/`, and their object ids, sorted by name. */
  refs(prefix: string): ReadonlyMap<string, string> {
    return new Map([...readRefs(this.directory)].filter(([name]) => name.startsWith(prefix)))
  }

  /**
   * Updates, creates (`before` is {@link NO_COMMIT}) or deletes (`after` is {@link NO_COMMIT}) a ref.
   * @returns `false` if the ref was not at `before`.
   */
  async updateRef(ref: string, after: string, before?: string): Promise<boolean> {
    if (after !== NO_COMMIT) {
      if ((await this.objectType(after)) === undefined) return false
      const expected = before ?? readRef(this.directory, ref)
      return moveRef(this.directory, ref, after, expected === NO_COMMIT ? undefined : expected)
    }
    try {
      await runGit(this.directory, ['update-ref', '-d', ref, ...(before === undefined ? [] : [before])])
      return true
    } catch (error) {
      if (error instanceof GitCommandError) return false
      throw error
    }
  }

  commits(shas: readonly string[]): Promise<readonly CommitObject[]> {
    return Promise.all(shas.map((sha) => this.commit(sha)))
  }

  commit(sha: string): Promise<CommitObject> {
    return this.#remember(`commit ${sha}`, async () => {
      const object = this.#peeled(readObject(this.directory, sha), 'commit')
      if (object === undefined) throw new Error(`${sha} is not a commit of ${this.directory}`)
      return parseCommit(object.sha, object.content.toString('utf8'))
    })
  }

  /**
   * Commit ids, newest first.
   * @param range - `to` or `from..to`, with full ids.
   */
  async log(range: string, { path, limit = 1000 }: { path?: string; limit?: number } = {}): Promise<readonly string[]> {
    if (path !== undefined && path !== '') {
      const args = ['rev-list', `--max-count=${limit}`, '--end-of-options', range, '--', path]
      const text = await this.#remember(`log ${limit} ${range} ${path}`, () => this.#text(args))
      return text.split('\n').filter((line) => line !== '')
    }
    const ends = await this.commits(range.split('..'))
    const [from, to] = ends.length === 1 ? [undefined, ends[0]] : ends
    if (to === undefined) throw new Error(`${range} is not a range of commits`)
    const without = from === undefined ? new Set<string>() : await history(this.#read, from.sha)
    return [...(await history(this.#read, to.sha, { without, limit }))]
  }

  async count(range: string): Promise<number> {
    return (await this.log(range, { limit: Infinity })).length
  }

  async mergeBase(one: string, other: string): Promise<string | undefined> {
    const ends = await Promise.all([one, other].map((revision) => this.objectId(`${revision}^{commit}`)))
    const [first, second] = ends
    return first === undefined || second === undefined ? undefined : mergeBase(this.#read, first, second)
  }

  async isAncestor(ancestor: string, descendant: string): Promise<boolean> {
    const first = await this.objectId(`${ancestor}^{commit}`)
    return first !== undefined && (await this.mergeBase(first, descendant)) === first
  }

  /** The tree that merging two commits (full ids) produces; `undefined` on a conflict. */
  mergedTree(one: string, other: string): Promise<string | undefined> {
    return this.#remember(`mergedTree ${one} ${other}`, async () => {
      const base = await this.mergeBase(one, other)
      if (base === one) return (await this.commit(other)).tree
      try {
        return (await this.#text(['merge-tree', '--write-tree', one, other])).split('\n')[0]
      } catch (error) {
        if (error instanceof GitCommandError && error.exit === 1) return undefined
        throw error
      }
    })
  }

  /** @param path - Directory to list; `''` for the root. A missing path gives an empty list. */
  async tree(treeish: string, { path = '', recursive = false } = {}): Promise<readonly TreeEntry[]> {
    const tree = await this.objectId(`${treeish}^{tree}`)
    if (tree === undefined) throw new Error(`${treeish} has no tree in ${this.directory}`)
    return this.#remember(`tree ${tree} ${recursive} ${path}`, async () => {
      const object = this.#below(readObject(this.directory, tree), path)
      return object?.type === 'tree' ? this.#entries(object, '', recursive) : []
    })
  }

  #entries(tree: GitObject, prefix: string, recursive: boolean): readonly TreeEntry[] {
    return [...parseTree(tree.content)].flatMap(([name, { mode, sha }]): readonly TreeEntry[] => {
      const object = readObject(this.directory, sha)
      const entry = { mode: mode.padStart(6, '0'), sha, path: `${prefix}${name}` }
      if (object?.type === 'blob') return [{ ...entry, type: 'blob', size: object.content.length }]
      if (object?.type !== 'tree') return [{ ...entry, type: 'commit' }]
      return [{ ...entry, type: 'tree' }, ...(recursive ? this.#entries(object, `${entry.path}/`, true) : [])]
    })
  }

  async blob(sha: string): Promise<Buffer> {
    const object = readObject(this.directory, sha)
    if (object?.type !== 'blob') throw new Error(`${sha} is not a blob of ${this.directory}`)
    return object.content
  }

  writeBlob(content: string | Buffer): string {
    return writeObject(this.directory, 'blob', content)
  }

  /** Writes the tree that results from applying `changes` to `base`. */
  async writeTree(base: string | undefined, changes: readonly TreeChange[]): Promise<string> {
    const bad = changes.find(({ path }) => path.split('/').some((name) => NO_FILE_NAME.test(name)))
    if (bad !== undefined) throw new Error(`${bad.path} cannot be in a tree`)
    const tree = base === undefined ? undefined : await this.objectId(`${base}^{tree}`)
    return this.#writeFolder(tree, changes) ?? writeObject(this.directory, 'tree', '')
  }

  /** @returns `undefined` if the directory would be empty, which Git cannot represent. */
  #writeFolder(base: string | undefined, changes: readonly TreeChange[]): string | undefined {
    const before = base === undefined ? undefined : readObject(this.directory, base)
    const items = before === undefined ? new Map<string, TreeItem>() : parseTree(before.content)
    const inFolders = new Map<string, TreeChange[]>()
    for (const { path, mode, sha } of changes) {
      const [name = '', ...rest] = path.split('/')
      if (rest.length > 0) inFolders.set(name, [...(inFolders.get(name) ?? []), { path: rest.join('/'), mode, sha }])
      else if (sha !== null) items.set(name, { mode: mode.replace(/^0+/, ''), sha })
      else if (!isDirectory(items.get(name))) items.delete(name)
    }
    for (const [name, inside] of inFolders) {
      const item = items.get(name)
      const sha = this.#writeFolder(isDirectory(item) ? item.sha : undefined, inside)
      if (sha !== undefined) items.set(name, directoryItem(sha))
      else if (isDirectory(item)) items.delete(name)
    }
    return items.size === 0 ? undefined : writeObject(this.directory, 'tree', treeContent(items))
  }

  writeCommit(commit: Omit<CommitObject, 'sha'>): string {
    return writeObject(this.directory, 'commit', commitContent(commit))
  }

  /** Files changed between two trees or commits (full ids), with rename detection, in path order. */
  diff(from: string, to: string): Promise<readonly FileChange[]> {
    return this.#remember(`diff ${from} ${to}`, () => this.#diff(from, to))
  }

  async #diff(from: string, to: string): Promise<readonly FileChange[]> {
    const formats = ['--raw', '--numstat', '--patch', '-z']
    const text = await this.#text(['diff', '--no-color', '--no-ext-diff', '-M', '--no-abbrev', ...formats, from, to])
    // Fields are NUL-terminated, and one more NUL precedes the patches.
    const [fields = '', patch = ''] = text.split('\0\0')
    const numbersAt = fields.search(NUMBERS)
    const counts = parseNumstat(`${fields.slice(numbersAt)}\0`)
    const patches = patch.split(/^(?=diff --git )/m)
    return parseRaw(fields.slice(0, numbersAt)).map((file, index) => {
      const [additions, deletions] = counts[index] ?? [0, 0]
      const hunks = patches[index] ?? ''
      const start = hunks.search(/^@@ /m)
      const change = { ...file, additions, deletions }
      return start === -1 ? change : { ...change, hunks: hunks.slice(start) }
    })
  }

  /** Fetches a commit and its history from another repository, or from this one. */
  async fetch(from: GitRepository, sha: string, ref: string): Promise<void> {
    if (from === this) await this.updateRef(ref, sha)
    else await this.#fetch(from, `+${sha}:${ref}`)
  }

  async #fetch(from: GitRepository, ...refs: readonly string[]): Promise<void> {
    await runGit(this.directory, ['fetch', '--quiet', '--no-tags', '--no-auto-maintenance', from.directory, ...refs])
  }
}

/** A threshold high enough that Git never packs objects, on push or later. */
const NEVER_PACKED = 1_000_000

function config(hiddenRefs: string): string {
  return [
    '[core]\n\trepositoryformatversion = 0\n\tfilemode = true\n\tbare = true',
    '[uploadpack]\n\tallowAnySHA1InWant = true\n\tallowFilter = true',
    `[receive]\n\thideRefs = ${hiddenRefs}\n\tautogc = false`,
    `[transfer]\n\tunpackLimit = ${NEVER_PACKED}`,
    '[gc]\n\tauto = 0\n',
  ].join('\n')
}
