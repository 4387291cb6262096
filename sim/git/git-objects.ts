export interface Signature {
  readonly name: string
  readonly email: string
  /** ISO 8601 in UTC. */
  readonly date: string
}

export interface CommitObject {
  readonly sha: string
  readonly tree: string
  readonly parents: readonly string[]
  readonly author: Signature
  readonly committer: Signature
  readonly message: string
}

export interface TreeEntry {
  readonly mode: string
  readonly type: 'blob' | 'tree' | 'commit'
  readonly sha: string
  /** Blob size in bytes. */
  readonly size?: number
  readonly path: string
}

export interface FileChange {
  readonly status: 'added' | 'removed' | 'modified' | 'renamed' | 'changed'
  readonly path: string
  readonly previousPath?: string
  readonly sha: string
  readonly modes: readonly [before: string, after: string]
  /** Lines; 0 for a binary file. */
  readonly additions: number
  readonly deletions: number
  /** Hunks of the unified diff, without the file header; absent for a binary file. */
  readonly hunks?: string
}

export function parseRaw(text: string): readonly Omit<FileChange, 'additions' | 'deletions' | 'hunks'>[] {
  const fields = text.split('\0')
  const files: Omit<FileChange, 'additions' | 'deletions' | 'hunks'>[] = []
  for (let at = 0; at < fields.length - 1;) {
    const [before = '', after = '', oldSha = '', newSha = '', letter = ''] = (fields[at] ?? '').slice(1).split(' ')
    const first = fields[at + 1] ?? ''
    const modes = [before, after] as const
    switch (letter.slice(0, 1)) {
      case 'R':
        files.push({ status: 'renamed', path: fields[at + 2] ?? '', previousPath: first, sha: newSha, modes })
        at += 3
        continue
      case 'A':
        files.push({ status: 'added', path: first, sha: newSha, modes })
        break
      case 'D':
        files.push({ status: 'removed', path: first, sha: oldSha, modes })
        break
      case 'T':
        files.push({ status: 'changed', path: first, sha: newSha, modes })
        break
      default:
        files.push({ status: 'modified', path: first, sha: newSha, modes })
    }
    at += 2
  }
  return files
}

export function parseNumstat(text: string): readonly (readonly [additions: number, deletions: number])[] {
  const fields = text.split('\0')
  const counts: [number, number][] = []
  for (let at = 0; at < fields.length - 1;) {
    const [additions = '0', deletions = '0', path = ''] = (fields[at] ?? '').split('\t')
    counts.push([Number(additions) || 0, Number(deletions) || 0])
    at += path === '' ? 3 : 1
  }
  return counts
}

function signatureLine({ name, email, date }: Signature): string {
  const clean = (text: string) => text.replaceAll(/[<>\n\0]/g, '')
  return `${clean(name)} <${clean(email)}> ${Math.floor(Date.parse(date) / 1000)} +0000`
}

export function parseCommit(sha: string, text: string): CommitObject {
  const split = text.indexOf('\n\n')
  const headers = text.slice(0, split).split('\n')
  const all = (name: string) =>
    headers.filter((line) => line.startsWith(`${name} `)).map((line) => line.slice(name.length + 1))
  return {
    sha,
    tree: all('tree')[0] ?? '',
    parents: all('parent'),
    author: parseSignature(all('author')[0] ?? ''),
    committer: parseSignature(all('committer')[0] ?? ''),
    message: text.slice(split + 2),
  }
}

export function commitContent(commit: Omit<CommitObject, 'sha'>): string {
  return [
    `tree ${commit.tree}`,
    ...commit.parents.map((parent) => `parent ${parent}`),
    `author ${signatureLine(commit.author)}`,
    `committer ${signatureLine(commit.committer)}`,
    '',
    commit.message,
  ].join('\n')
}

/** An entry of a tree object. */
export interface TreeItem {
  /** As stored in the tree: `40000` for a directory. */
  readonly mode: string
  readonly sha: string
}

const ID_BYTES = 20
const FOLDER = '40000'

export function isDirectory(item: TreeItem | undefined): item is TreeItem {
  return item?.mode === FOLDER
}

export function directoryItem(sha: string): TreeItem {
  return { mode: FOLDER, sha }
}

export function parseTree(content: Buffer): Map<string, TreeItem> {
  const items = new Map<string, TreeItem>()
  for (let at = 0; at < content.length;) {
    const space = content.indexOf(' ', at)
    const end = content.indexOf(0, space)
    const sha = content.toString('hex', end + 1, end + 1 + ID_BYTES)
    items.set(content.toString('utf8', space + 1, end), { mode: content.toString('utf8', at, space), sha })
    at = end + 1 + ID_BYTES
  }
  return items
}

/** Serializes a tree in Git's order: by name bytes, with `/` appended to directory names. */
export function treeContent(items: ReadonlyMap<string, TreeItem>): Buffer {
  const sorted = [...items]
    .map(([name, item]) => ({ ...item, name, key: Buffer.from(isDirectory(item) ? `${name}/` : name) }))
    .sort((one, other) => Buffer.compare(one.key, other.key))
  return Buffer.concat(
    sorted.flatMap(({ mode, name, sha }) => [Buffer.from(`${mode} ${name}\0`), Buffer.from(sha, 'hex')]),
  )
}

function parseSignature(line: string): Signature {
  const match = /^(.*) <(.*)> (\d+) [+-]\d{4}$/.exec(line)
  const seconds = Number(match?.[3] ?? 0)
  return {
    name: match?.[1] ?? '',
    email: match?.[2] ?? '',
    date: new Date(seconds * 1000).toISOString().replace('.000Z', 'Z'),
  }
}
