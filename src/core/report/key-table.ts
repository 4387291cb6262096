import type { CredentialRotation } from '../rotation/credential.ts'
import type { Facts, Instant } from '../model/facts.ts'
import type { IdentityRotation } from '../rotation/age-key.ts'
import { keyTypeOf, describeKeyType } from '../rotation/key-type.ts'
import { dueAt, isFinished, type RecordedKey, type Rotation } from '../rotation/deploy-key.ts'
import { isWorker } from './certificates.ts'
import { inlineCode, plainText } from './escape.ts'
import { folded } from './fit.ts'

/** One key on the board: what it is, since when, and when it has to be replaced. Public halves and names only. */
export interface KeyRow {
  readonly cluster: string
  readonly what: string
  /** Fingerprint, recipient or name. */
  readonly key: string
  readonly since?: Instant
  /** By the policy, or because it expires. */
  readonly due?: Instant
  /** Why there is no such moment. */
  readonly note?: string
  readonly state: 'in use' | 'new' | 'old'
}

/** Whoever looks at the board has to see what becomes due while there is still time to act. */
export const DUE_SOON_MS = 14 * 24 * 3_600_000

/** Rows of a cluster's deploy keys: one, and two while it is replaced. */
export function deployKeyRows(
  cluster: string,
  recorded: readonly RecordedKey[],
  rotation: Rotation | undefined,
  every: string | undefined,
): readonly KeyRow[] {
  const going = rotation !== undefined && !isFinished(rotation) && 'fresh' in rotation ? rotation : undefined
  const switched = going !== undefined && going.state !== 'added'
  return recorded.map(({ fingerprint, publicKey, registeredAt }) => {
    const type = keyTypeOf(publicKey)
    const fresh = fingerprint === going?.fresh.fingerprint
    const state = going === undefined ? 'in use' : fresh ? (switched ? 'in use' : 'new') : switched ? 'old' : 'in use'
    return {
      cluster,
      what: type === undefined ? 'deploy key' : `deploy key, ${describeKeyType(type)}`,
      key: fingerprint,
      since: registeredAt,
      ...(every === undefined || state === 'old' ? {} : { due: dueAt(registeredAt, every) }),
      state,
    }
  })
}

/** Rows of a cluster's age identity: one, and two while it is replaced. */
export function identityRows(
  cluster: string,
  seen: { readonly recipient: string; readonly since: Instant } | undefined,
  rotation: IdentityRotation | undefined,
  every: string | undefined,
): readonly KeyRow[] {
  const what = 'age identity'
  const going = rotation !== undefined && 'old' in rotation ? rotation : undefined
  const rows: KeyRow[] =
    seen === undefined
      ? []
      : [
          {
            cluster,
            what,
            key: seen.recipient,
            since: seen.since,
            ...(every === undefined ? {} : { due: dueAt(seen.since, every) }),
            state: going !== undefined && ['merged', 'verified'].includes(going.state) ? 'old' : 'in use',
          },
        ]
  if (going === undefined || going.fresh === seen?.recipient) return rows
  const state = ['merged', 'verified'].includes(going.state) ? 'in use' : 'new'
  return [...rows, { cluster, what, key: going.fresh, since: going.at, state }]
}

/** The first certificate of each machine that ends, of those that a plan renews a month before that. */
export function certificateRows(cluster: string, facts: Facts | undefined): readonly KeyRow[] {
  if (facts === undefined) return []
  return Object.entries(facts.machines).flatMap(([machine, { host }]) =>
    host?.certificatesUntil === undefined
      ? []
      : [
          {
            cluster,
            what: `certificates of its ${isWorker(machine, facts) ? 'K3s agent' : 'control plane'}`,
            key: machine,
            due: `${host.certificatesUntil}T00:00:00.000Z`,
            state: 'in use' as const,
          },
        ],
  )
}

/** What components of a cluster declare and the repository holds, one row each. */
export function credentialRows(
  cluster: string,
  known: readonly { readonly component: string; readonly givenByPerson: boolean; readonly since: Instant }[],
  rotations: readonly CredentialRotation[],
  every: string | undefined,
): readonly KeyRow[] {
  return known.map(({ component, givenByPerson, since: seen }): KeyRow => {
    const row = { cluster, what: 'credential', key: component, state: 'in use' as const }
    // When somebody changed it last, nobody knows but she.
    if (givenByPerson) return { ...row, note: 'replaced by a person' }
    const since = credentialSince(
      seen,
      rotations.find((rotation) => rotation.component === component),
    )
    return { ...row, since, ...(every === undefined ? {} : { due: dueAt(since, every) }) }
  })
}

/** Since when a credential has its value: since it was first seen, or since it was last replaced. */
export function credentialSince(seen: Instant, rotation: CredentialRotation | undefined): Instant {
  return rotation?.state === 'done' && rotation.at > seen ? rotation.at : seen
}

/** How old a key is and when it is due: `12 days old, due in 78 days`. @param now - Milliseconds since the epoch. */
export function describeKeyAge({ since, due, note }: KeyRow, now: number): string {
  const parts = [
    ...(since === undefined ? [] : [`${days(now - Date.parse(since))} old`]),
    ...(due === undefined ? [] : [dueWords(Date.parse(due) - now)]),
    ...(note === undefined ? [] : [note]),
  ]
  return parts.join(', ')
}

function dueWords(leftMs: number): string {
  return leftMs < 0 ? `due since ${days(-leftMs)}` : `due in ${days(leftMs)}`
}

function days(ms: number): string {
  const whole = Math.floor(Math.max(0, ms) / (24 * 3_600_000))
  return whole === 1 ? '1 day' : `${whole} days`
}

/** The board folded into a comment; dates instead of ages, so that it does not change by itself every day. */
export function keyTable(rows: readonly KeyRow[]): string {
  if (rows.length === 0) return ''
  const date = (instant: Instant | undefined): string => instant?.slice(0, 10) ?? ''
  const lines = rows.map(
    ({ cluster, what, key, since, due, note = '', state }) =>
      `| ${inlineCode(cluster)} | ${plainText(what)} | ${inlineCode(key)} | ${state} | ${date(since)} | ${due === undefined ? plainText(note) : date(due)} |`,
  )
  return folded(
    'keys: what exists, since when, when due',
    ['| cluster | what | key | state | since | due |', '|---|---|---|---|---|---|', ...lines].join('\n'),
  )
}
