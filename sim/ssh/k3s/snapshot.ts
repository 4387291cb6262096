import { createHash } from 'node:crypto'
import type { SimHost } from '../host.ts'
import { parseToken } from './token.ts'

const DIGEST_BYTES = 32

/**
 * A K3s datastore: the objects, and the parts of the bootstrap data that a restore depends on (the CA, and the token
 * that decrypts it).
 */
export interface K3sDatastore {
  readonly revision: number
  readonly bootstrap: { readonly token: string; readonly authority: string }
}

export const digestOf = (token: string): string => createHash('sha256').update(parseToken(token).password).digest('hex')

/** Serializes this server's datastore. */
export function serializeDatastore(host: SimHost, token: string): string {
  const { cluster } = host.node!
  const authority = cluster.pki.get('/etc/kubernetes/pki/ca.crt') ?? ''
  return JSON.stringify({ ...JSON.parse(cluster.saveEtcd()), bootstrap: { token: digestOf(token), authority } })
}

/** Parses a serialized datastore; `undefined` if the text is not one. */
export function parseDatastore(text: string): K3sDatastore | undefined {
  try {
    const value = JSON.parse(text) as K3sDatastore
    return value.bootstrap === undefined ? undefined : value
  } catch {
    return undefined
  }
}

/** Appends the SHA-256 checksum, as etcd's client does to a snapshot. */
export function appendChecksum(text: string): Uint8Array {
  return Buffer.concat([Buffer.from(text), createHash('sha256').update(text).digest()])
}

/** Returns a snapshot's content; `undefined` if its checksum does not match. */
export function verifyChecksum(snapshot: Uint8Array): string | undefined {
  const body = snapshot.subarray(0, -DIGEST_BYTES)
  return createHash('sha256').update(body).digest().equals(snapshot.subarray(-DIGEST_BYTES))
    ? Buffer.from(body).toString()
    : undefined
}
