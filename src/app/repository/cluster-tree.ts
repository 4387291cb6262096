import { byCodeUnit } from '../../core/base/order.ts'
import { clusterFile, yamlNames } from '../../core/spec/layout.ts'

/** One cluster's files in a commit. */
export interface ClusterTree {
  readonly cluster: string
  /** Path → blob id, below `clusters/<cluster>/`. */
  readonly files: ReadonlyMap<string, string>
  /** Blob id of `cluster.yaml` or `cluster.yml`. With both, which is an error, it covers both. */
  readonly specBlob?: string
}

/** Matches a valid cluster directory; other directories below `clusters/` are ignored. */
const CLUSTER = /^clusters\/([a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?)\//

/** Groups a commit's files (path → blob ID) by cluster. */
export function clusterTrees(files: ReadonlyMap<string, string>): ReadonlyMap<string, ClusterTree> {
  const directories = new Map<string, Map<string, string>>()
  for (const [path, blob] of files) {
    const cluster = CLUSTER.exec(path)?.[1]
    if (cluster === undefined) continue
    const directory = directories.get(cluster) ?? new Map<string, string>()
    directories.set(cluster, directory.set(path, blob))
  }
  return new Map(
    [...directories]
      .sort(([a], [b]) => byCodeUnit(a, b))
      .map(([cluster, directory]) => {
        const blobs = yamlNames(clusterFile(cluster)).flatMap((file) => directory.get(file) ?? [])
        return [cluster, { cluster, files: directory, ...(blobs.length === 0 ? {} : { specBlob: blobs.join('+') }) }]
      }),
  )
}

/** Sorted names of the clusters with any file added, changed or removed between two commits. */
export function affectedClusters(
  before: ReadonlyMap<string, ClusterTree>,
  now: ReadonlyMap<string, ClusterTree>,
): readonly string[] {
  const names = [...new Set([...before.keys(), ...now.keys()])].sort()
  return names.filter((name) => !sameFiles(before.get(name)?.files, now.get(name)?.files))
}

export function sameFiles(
  a: ReadonlyMap<string, string> | undefined,
  b: ReadonlyMap<string, string> | undefined,
): boolean {
  if (a === undefined || b === undefined || a.size !== b.size) return a === b
  for (const [path, blob] of a) if (b.get(path) !== blob) return false
  return true
}

const encoder = new TextEncoder()

/** The Git blob ID of a text, with the hash function of the ID `like` (64 digits for SHA-256). */
export async function gitBlobId(text: string, like: string): Promise<string> {
  const body = encoder.encode(text)
  const head = encoder.encode(`blob ${body.length}\0`)
  const bytes = new Uint8Array(head.length + body.length)
  bytes.set(head)
  bytes.set(body, head.length)
  const hash = await crypto.subtle.digest(like.length === 64 ? 'SHA-256' : 'SHA-1', bytes)
  return [...new Uint8Array(hash)].map((byte) => byte.toString(16).padStart(2, '0')).join('')
}
