import { timingSafeEqual } from 'node:crypto'
import { PveError } from './errors.ts'

export interface TokenSpec {
  /** `user@realm!name` */
  readonly id: string
  readonly secret: string
  /** Privileges by ACL path, inherited downwards. Defaults to all privileges on `/`. */
  readonly privileges?: Readonly<Record<string, readonly string[]>>
}

/** The PVE 9 privileges that the simulated routes check, plus a few that roles contain. */
const PRIVILEGES = (
  'Datastore.Allocate Datastore.AllocateSpace Datastore.AllocateTemplate Datastore.Audit Mapping.Audit Mapping.Modify ' +
  'Mapping.Use Permissions.Modify Pool.Allocate Pool.Audit SDN.Audit SDN.Use Sys.AccessNetwork Sys.Audit Sys.Modify ' +
  'VM.Allocate VM.Audit VM.Backup VM.Clone VM.Config.CDROM VM.Config.CPU VM.Config.Cloudinit VM.Config.Disk ' +
  'VM.Config.HWType VM.Config.Memory VM.Config.Network VM.Config.Options VM.Console VM.Migrate VM.PowerMgmt VM.Snapshot ' +
  'VM.Snapshot.Rollback'
).split(' ')
/** PVE 9 removed `VM.Monitor` and added `VM.GuestAgent.*`. */
const AGENT = ['VM.GuestAgent.Audit', 'VM.GuestAgent.Unrestricted']
const MONITOR = ['VM.Monitor']

/** What the caller may do. */
export interface Access {
  readonly token: string
  /** True if the caller has any of the privileges on the path or on the VM's pool. */
  may(path: string, privileges: readonly string[], pool?: string): boolean
  /** ACL path → privilege → 1, as `GET /access/permissions` returns it. */
  permissions(): Readonly<Record<string, Readonly<Record<string, 1>>>>
  /** The effective privileges on one path, including inherited ones. The value says if one propagates. */
  permissionsAt(path: string, pool?: string): Readonly<Record<string, 0 | 1>>
}

/**
 * Authenticates the token in an `Authorization` header.
 * @throws {@link PveError} 401 with pveproxy's message.
 */
export function authenticate(header: string | undefined, tokens: readonly TokenSpec[], release: '8' | '9'): Access {
  if (header === undefined) throw new PveError(401, 'No ticket')
  const [, id, secret = ''] = /^PVEAPIToken=([^=]+)=(.+)$/.exec(header) ?? []
  const token = tokens.find((known) => known.id === id)
  if (token === undefined || !sameText(secret, token.secret)) throw new PveError(401, 'Authentication failed!')
  return accessOf(token, release)
}

function sameText(one: string, other: string): boolean {
  const [a, b] = [Buffer.from(one), Buffer.from(other)]
  return a.length === b.length && timingSafeEqual(a, b)
}

function accessOf(token: TokenSpec, release: '8' | '9'): Access {
  const all = [...PRIVILEGES, ...(release === '9' ? AGENT : MONITOR)]
  const grants = token.privileges ?? { '/': all }
  const at = (path: string): readonly string[] => {
    for (let here = path; ; here = here.slice(0, here.lastIndexOf('/'))) {
      const granted = grants[here === '' ? '/' : here]
      if (granted !== undefined) return granted
      if (here === '' || here === '/') return []
    }
  }
  const withPool = (path: string, pool: string | undefined): readonly string[] => [
    ...at(path),
    ...(pool === undefined ? [] : at(`/pool/${pool}`)),
  ]
  return {
    token: token.id,
    may: (path, privileges, pool) => privileges.some((privilege) => withPool(path, pool).includes(privilege)),
    permissionsAt: (path, pool) =>
      Object.fromEntries(withPool(path, pool).map((name) => [name, at(path).includes(name) ? 1 : 0])),
    permissions: () =>
      Object.fromEntries(
        Object.entries(grants).map(([path, names]) => [
          path,
          Object.fromEntries(names.map((name) => [name, 1 as const])),
        ]),
      ),
  }
}
