import * as z from 'zod'
import { Problem } from '../../src/core/model/problem.ts'
import type { BackupManifest } from './backup-record.ts'

/** How the datastore of a cluster is saved on one of its control planes. */
export interface SnapshotSource {
  readonly distribution: BackupManifest['distribution']
  readonly datastore: 'etcd' | 'sqlite'
  /** Folder on the node in which a snapshot waits to be fetched, as `slipway-ID.db`. */
  readonly folder: string
  /**
   * Makes it and prints lines `name=value` (`bytes`, `sha256`, `kubernetes`, and `status` or `revision`), then
   * {@link FILES_BEGIN}, then a line for each small file: path, space, Base64. Expects MARK, NODE and ID.
   */
  readonly take: string
  /** Without this file of the node nothing can be restored. */
  readonly needs: string
  /** Its last bytes are the digest of the others, as etcd's own client writes it. */
  readonly digestAtEnd: boolean
  /** What to look at when there is no snapshot. */
  remedy(machine: string): string
  /** The remedy if the script succeeds but its output is incomplete. */
  incompleteRemedy(machine: string): string
}

/** What comes after it are files of the node. */
export const FILES_BEGIN = 'slipway-files-begin'

const Status = z.looseObject({
  hash: z.int(),
  revision: z.int(),
  totalKey: z.int(),
  version: z.string().max(40).default(''),
})

/** A snapshot that waits on a node. */
export interface TakenSnapshot {
  readonly bytes: number
  readonly sha256: string
  readonly revision: number
  /** Only where etcd's own tools are. */
  readonly status?: { readonly hash: number; readonly keys: number; readonly version: string }
  readonly kubernetesVersion: string
  /** Path on the node → content. */
  readonly node: ReadonlyMap<string, Uint8Array>
}

/** @throws Problem `backup.snapshot` when the script did not say everything. */
export function readTaken(stdout: string, machine: string, source: SnapshotSource): TakenSnapshot {
  const [head = '', files = ''] = stdout.split(`${FILES_BEGIN}\n`)
  const said = new Map(
    head
      .split('\n')
      .filter((line) => line.includes('='))
      .map((line) => [line.slice(0, line.indexOf('=')), line.slice(line.indexOf('=') + 1)] as const),
  )
  const status = Status.safeParse(tryJson(said.get('status') ?? ''))
  const revision = status.success ? status.data.revision : Number(said.get('revision') || Number.NaN)
  const bytes = Number(said.get('bytes') || Number.NaN)
  const sha256 = said.get('sha256') ?? ''
  const node = new Map(
    files
      .split('\n')
      .filter((line) => line !== '')
      .map((line) => {
        const at = line.lastIndexOf(' ')
        return [line.slice(0, at), Buffer.from(line.slice(at + 1), 'base64')] as const
      }),
  )
  if (
    !Number.isSafeInteger(revision) ||
    !Number.isSafeInteger(bytes) ||
    !/^[0-9a-f]{64}$/.test(sha256) ||
    !node.has(source.needs)
  )
    throw new Problem({
      code: 'backup.snapshot',
      what: `${machine} took a snapshot of the cluster, but did not say what is in it`,
      where: machine,
      remedy: source.incompleteRemedy(machine),
      retry: 'later',
    })
  return {
    bytes,
    sha256,
    revision,
    ...(status.success
      ? { status: { hash: status.data.hash, keys: status.data.totalKey, version: status.data.version } }
      : {}),
    node,
    kubernetesVersion: (said.get('kubernetes') ?? '').replace(/^v/, ''),
  }
}

function tryJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}
