import { createPrivateKey, createPublicKey, type JsonWebKey } from 'node:crypto'
import ssh2 from 'ssh2'
import { concatBytes } from '../../../src/secrets/bytes.ts'
import { publicKeyLine, sized } from '../../../src/secrets/openssh-key-file.ts'

/**
 * Derives the public key line from a private key file, or returns `undefined` if the file cannot be read. The Flux CLI
 * writes PKCS #8, which ssh2 does not parse, and `ssh-keygen` writes the OpenSSH format, which Node does not parse.
 */
export function publicKeyOf(privateKey: string, passphrase?: string): string | undefined {
  if (privateKey.includes('BEGIN OPENSSH PRIVATE KEY')) {
    const parsed = ssh2.utils.parseKey(privateKey.trim(), passphrase)
    return parsed instanceof Error ? undefined : publicKeyLine(parsed.type, parsed.getPublicSSH(), '')
  }
  try {
    const key = createPrivateKey({ key: privateKey, ...(passphrase === undefined ? {} : { passphrase }) })
    const [type, ...fields] = wireFields(createPublicKey(key).export({ format: 'jwk' }))
    return publicKeyLine(type, concatBytes(...[Buffer.from(type), ...fields].map(sized)), '')
  } catch {
    return undefined
  }
}

/** The key type and the fields after it. See RFC 4253 section 6.6, RFC 5656 section 3.1 and RFC 8709 section 4. */
function wireFields({ kty, crv = '', x, y, e, n }: JsonWebKey): readonly [string, ...Uint8Array[]] {
  if (kty === 'RSA') return ['ssh-rsa', positiveInteger(e), positiveInteger(n)]
  if (crv === 'Ed25519') return ['ssh-ed25519', bytes(x)]
  const curve = crv.replace('P-', 'nistp')
  return [`ecdsa-sha2-${curve}`, Buffer.from(curve), concatBytes(UNCOMPRESSED_POINT, bytes(x), bytes(y))]
}

const UNCOMPRESSED_POINT = Uint8Array.of(4)

const bytes = (base64url = ''): Uint8Array => Buffer.from(base64url, 'base64url')

/** SSH integers are signed, so one whose top bit is set needs a leading zero. */
function positiveInteger(base64url: string | undefined): Uint8Array {
  const value = bytes(base64url)
  return (value[0] ?? 0) < 0x80 ? value : concatBytes(Uint8Array.of(0), value)
}
