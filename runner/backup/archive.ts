import { createHash } from 'node:crypto'
import { Problem } from '../../src/core/model/problem.ts'
import { decryptStream } from '../../src/secrets/age.ts'
import { BackupManifest, KEYSTORE_PREFIX, MANIFEST, NODE_PREFIX, SNAPSHOTS } from './backup-record.ts'
import { readTar, type TarEntry } from './tar.ts'

/** All small files of a backup together: certificates, keys, manifests. */
const MAX_SMALL_BYTES = 8 * 2 ** 20

/** What a backup holds beside the datastore. */
export interface BackupContents {
  readonly manifest: BackupManifest
  /** Path on the node → content. */
  readonly node: ReadonlyMap<string, Uint8Array>
  /** Name in the keystore → content. */
  readonly keystore: ReadonlyMap<string, Uint8Array>
}

/** The files of an archive: the manifest first, then small ones, then the snapshot with the bytes that were announced. */
export async function* archiveEntries(
  { manifest, node, keystore }: BackupContents,
  snapshot: AsyncIterable<Uint8Array>,
): AsyncIterable<TarEntry> {
  yield small(MANIFEST, Buffer.from(`${JSON.stringify(manifest, undefined, 2)}\n`))
  for (const [path, content] of node) yield small(`${NODE_PREFIX}${path.replace(/^\//, '')}`, content)
  for (const [name, content] of keystore) yield small(`${KEYSTORE_PREFIX}${name}`, content)
  yield { name: SNAPSHOTS[manifest.datastore], size: manifest.snapshot.bytes, content: checked(snapshot, manifest) }
}

/** SHA-256 of every small file, as the manifest has them. */
export function fileDigests({ node, keystore }: Omit<BackupContents, 'manifest'>): Readonly<Record<string, string>> {
  return Object.fromEntries([
    ...[...node].map(([path, content]) => [`${NODE_PREFIX}${path.replace(/^\//, '')}`, sha256(content)] as const),
    ...[...keystore].map(([name, content]) => [`${KEYSTORE_PREFIX}${name}`, sha256(content)] as const),
  ])
}

/**
 * Opens a sealed backup and compares everything with its manifest.
 * @param identities - `AGE-SECRET-KEY-1…` of people.
 * @param use - Called once with what the backup holds; `snapshot` gives the datastore, and fails at its end when it is
 *   not the one of the manifest.
 * @throws Problem `backup.identity`, `backup.archive`
 */
export async function openBackup<T>(
  sealed: AsyncIterable<Uint8Array>,
  identities: readonly string[],
  use: (contents: BackupContents, snapshot: AsyncIterable<Uint8Array>) => Promise<T>,
): Promise<T> {
  const plaintext = await decryptStream(sealed, identities).catch((cause: unknown) => {
    throw new Problem(
      {
        code: 'backup.identity',
        what: 'this backup cannot be opened with the identity that was given',
        remedy: 'Give the identity of one of the recipients that `slipway backup list` names.',
        retry: 'never',
      },
      { cause },
    )
  })
  const node = new Map<string, Uint8Array>()
  const keystore = new Map<string, Uint8Array>()
  let manifest: BackupManifest | undefined
  let bytes = 0
  for await (const entry of readTar(authenticated(plaintext))) {
    if (entry.name === SNAPSHOTS.etcd || entry.name === SNAPSHOTS.sqlite) {
      if (manifest === undefined) throw different('it has no manifest')
      if (entry.name !== SNAPSHOTS[manifest.datastore])
        throw different(`it holds ${entry.name} instead of what it says`)
      const missing = Object.keys(manifest.files).filter(
        (name) => !node.has(`/${name.slice(NODE_PREFIX.length)}`) && !keystore.has(name.slice(KEYSTORE_PREFIX.length)),
      )
      if (missing.length > 0) throw different(`${missing[0]} is missing`)
      return await use({ manifest, node, keystore }, checked(entry.content, manifest))
    }
    bytes += entry.size
    if (bytes > MAX_SMALL_BYTES) throw different('its keys are larger than any keys are')
    const parts: Uint8Array[] = []
    for await (const part of entry.content) parts.push(part)
    const content = Buffer.concat(parts)
    if (manifest === undefined) {
      const parsed = BackupManifest.safeParse(entry.name === MANIFEST ? tryJson(content.toString('utf8')) : undefined)
      if (!parsed.success) throw different('its first file is no manifest of this release')
      manifest = parsed.data
      continue
    }
    if (manifest.files[entry.name] !== sha256(content)) throw different(`${entry.name} is not what the manifest says`)
    if (entry.name.startsWith(NODE_PREFIX)) node.set(`/${entry.name.slice(NODE_PREFIX.length)}`, content)
    else if (entry.name.startsWith(KEYSTORE_PREFIX)) keystore.set(entry.name.slice(KEYSTORE_PREFIX.length), content)
  }
  throw different('it holds no snapshot of the datastore')
}

/** Passes bytes on and fails at their end when they are not the snapshot of the manifest. */
async function* checked(snapshot: AsyncIterable<Uint8Array>, { snapshot: wanted }: BackupManifest) {
  const hash = createHash('sha256')
  for await (const part of snapshot) {
    hash.update(part)
    yield part
  }
  if (hash.digest('hex') !== wanted.sha256) throw different('the snapshot was changed on its way')
}

/** Bytes of an age file; one that does not authenticate was changed or cut off. */
async function* authenticated(bytes: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
  try {
    yield* bytes
  } catch (cause) {
    throw different('it was changed or cut off', cause)
  }
}

function small(name: string, content: Uint8Array): TarEntry {
  return {
    name,
    size: content.length,
    content: (async function* () {
      yield content
    })(),
  }
}

const sha256 = (content: Uint8Array): string => createHash('sha256').update(content).digest('hex')

function tryJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}

function different(why: string, cause?: unknown): Problem {
  return new Problem(
    {
      code: 'backup.archive',
      what: `the backup cannot be used: ${why}`,
      remedy: 'Take another one: slipway backup list.',
      retry: 'later',
    },
    { cause },
  )
}
