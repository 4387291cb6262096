import { createHash } from 'node:crypto'

/** A token in either format: `K10<CA hash>::<user>:<password>`, or the password alone. */
export interface Token {
  readonly caHash: string | undefined
  readonly user: string | undefined
  readonly password: string
}

/** @see https://docs.k3s.io/cli/token#token-format */
export function parseToken(text: string): Token {
  const [, caHash, user, password = text] = /^K10([0-9a-f]{64})::([^:]*):(.+)$/.exec(text) ?? []
  return { caHash, user, password }
}

/** The hash of a self-signed CA is that of its PEM file. */
export function hashOfCa(pem: string): string {
  return createHash('sha256').update(pem).digest('hex')
}
