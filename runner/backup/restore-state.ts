import { Problem } from '../../src/core/model/problem.ts'
import type { Step } from '../../src/core/model/step.ts'
import type { Lan } from '../clients/lan.ts'
import type { BackupContents } from './archive.ts'
import { shellScript } from '../host/shell-script.ts'

/** What a new cluster would be made with on the machine that a backup is restored on. */
export type RestoreStep = Step<'init-control-plane' | 'init-k3s'>

/** Where the snapshot waits on the host. */
export const UPLOADED = '/var/lib/slipway/restore.db'

/** What a restore finds on the machine. */
export type RestoreState =
  /** No control plane. */
  | 'free'
  /** No machine that could be looked at: it may be still to be made, or switched off. */
  | 'unseen'
  /** An earlier restore of this very backup that did not end. */
  | 'begun'
  /** An earlier restore of another backup that did not end. */
  | 'begun-other'
  /** This very backup is in place already. */
  | 'done'
  /** A control plane with an etcd of its own. */
  | 'occupied'

const LOOK_TIMEOUT_MS = 60_000
const INSPECT = shellScript('backup/scripts/restore-state.sh')

/** Looks at the machine that a backup is to be restored on; changes nothing. */
export async function restoreState(
  lan: Lan,
  { target }: Pick<RestoreStep, 'target'>,
  contents: BackupContents,
): Promise<RestoreState> {
  const looked = await lan.remote
    .run(target, INSPECT, { ID: backupId(contents) }, { timeoutMs: LOOK_TIMEOUT_MS })
    .catch((error: unknown) => {
      if (error instanceof Problem && NOT_THERE.has(error.code)) return undefined
      throw error
    })
  if (looked === undefined) return 'unseen'
  const said = looked.stdout.trim()
  return SEEN.find((state) => state === said) ?? 'free'
}

const SEEN = ['begun', 'begun-other', 'done', 'occupied'] as const satisfies readonly RestoreState[]

const NOT_THERE: ReadonlySet<string> = new Set(['ssh.unreachable', 'ssh.host-key-unknown'])

/** One line that no two backups share. */
export function backupId({ manifest }: BackupContents): string {
  return `${manifest.takenAt} ${manifest.snapshot.sha256}`
}

/** What one restore is given. */
export interface RestoreRequest<S extends RestoreStep = RestoreStep> {
  readonly step: S
  readonly contents: BackupContents
  readonly snapshot: AsyncIterable<Uint8Array>
  /** Somebody agreed that the control plane which may be there is lost. */
  readonly over: boolean
  readonly progress: (text: string) => void
  readonly signal: AbortSignal
}

/** @returns what to say when {@link OCCUPIED} came back. */
export function occupied({ target, cluster }: Pick<RestoreStep, 'target' | 'cluster'>): Problem {
  return new Problem({
    code: 'restore.occupied',
    what: `${target.machine} has a control plane of ${cluster}, with its own datastore`,
    where: target.machine,
    remedy: `If what it holds may be lost: --over ${cluster}`,
    retry: 'never',
  })
}

/** The restored datastore knows one server; one that the backup knew beside it has to join as a new one. */
export async function removeLostControlPlanes(lan: Lan, first: string): Promise<void> {
  const kube = await lan.kube()
  for (const { metadata } of await kube.list('v1', 'Node'))
    if (metadata.name !== first && 'node-role.kubernetes.io/control-plane' in (metadata.labels ?? {}))
      await kube.delete({ apiVersion: 'v1', kind: 'Node', name: metadata.name })
}
