import { createHash } from 'node:crypto'
import type { SimHost } from '../host.ts'
import { parseToken } from './token.ts'

const DIGEST_BYTES = 32

/**
 * What a datastore of K3s holds: the objects, and K3s' own bootstrap data. Of that only what a restore depends on: whose
 * authorities they are, and which token they can be read with.
 */
export interface K3sSaved {
  readonly revision: number
  readonly bootstrap: { readonly token: string; readonly authority: string }
}

export const digestOf = (token: string): string => createHash('sha256').update(parseToken(token).password).digest('hex')

/** All that the datastore of this server holds, as text. */
export function savedText(host: SimHost, token: string): string {
  const { cluster } = host.node!
  const authority = cluster.pki.get('/etc/kubernetes/pki/ca.crt') ?? ''
  return JSON.stringify({ ...JSON.parse(cluster.saveEtcd()), bootstrap: { token: digestOf(token), authority } })
}

/** `undefined` for anything that is no datastore. */
export function readSaved(text: string): K3sSaved | undefined {
  try {
    const value = JSON.parse(text) as K3sSaved
    return value.bootstrap === undefined ? undefined : value
  } catch {
    return undefined
  }
}

/** etcd's client ends a snapshot with its SHA-256. */
export function sealed(text: string): Uint8Array {
  return Buffer.concat([Buffer.from(text), createHash('sha256').update(text).digest()])
}

/** The text of a snapshot; `undefined` when its digest does not fit. */
export function opened(snapshot: Uint8Array): string | undefined {
  const body = snapshot.subarray(0, -DIGEST_BYTES)
  return createHash('sha256').update(body).digest().equals(snapshot.subarray(-DIGEST_BYTES))
    ? Buffer.from(body).toString()
    : undefined
}
