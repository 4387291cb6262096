import { concatBytes, equalBytes, fromBase64 } from './bytes.ts'
import { badSshKey, publicKeyLine, readOpenSshKey, sized, type SshFields, writeOpenSshKey } from './openssh-key-file.ts'
import type { SshKeyPair } from './ssh-key.ts'

/**
 * RSA keys in OpenSSH format, for forges and hosts that do not accept ed25519.
 * @see https://www.rfc-editor.org/rfc/rfc4253#section-6.6
 */
const TYPE = 'ssh-rsa'
/** Size of generated keys. */
const BITS = 4_096
/** Forges reject shorter keys. */
const MIN_BITS = 2_048
/** Longer keys add no practical security, and validation time is quadratic in the key size. */
const MAX_BITS = 8_192

const text = new TextEncoder()

/** Generates an RSA 4096 key pair, which takes from 0.1 to several seconds. */
export async function newRsaSshKey(comment: string): Promise<SshKeyPair> {
  const pair = await crypto.subtle.generateKey(
    { name: 'RSASSA-PKCS1-v1_5', modulusLength: BITS, publicExponent: Uint8Array.of(1, 0, 1), hash: 'SHA-256' },
    true,
    ['sign', 'verify'],
  )
  const jwk = await crypto.subtle.exportKey('jwk', pair.privateKey)
  const [n, e, d, qi, p, q] = [jwk.n, jwk.e, jwk.d, jwk.qi, jwk.p, jwk.q].map(mpint)
  if (!n || !e || !d || !qi || !p || !q) throw new TypeError('RSA key generation returned no key pair')
  const blob = publicBlob(e, n)
  const check = crypto.getRandomValues(new Uint8Array(4))
  return {
    privateKey: writeOpenSshKey({ type: TYPE, blob, fields: [n, e, d, qi, p, q], check, comment }),
    publicKey: publicKeyLine(TYPE, blob, comment),
  }
}

/**
 * Parses an unencrypted OpenSSH RSA private key file of 2,048 to 8,192 bits, and checks that its redundant fields and
 * RSA parameters are consistent.
 * @throws Problem `secrets.ssh-key`, which never quotes the file.
 */
export async function readRsaSshKey(file: string): Promise<SshKeyPair & { readonly comment: string }> {
  const bad = badSshKey('Use an RSA key without a passphrase, as `ssh-keygen -t rsa -b 4096 -N ""` creates.')
  const { type, blob, fields, privateKey } = readOpenSshKey(file, bad)
  if (type !== TYPE) throw bad('it is not an RSA key')
  const number = (from: SshFields): readonly [Uint8Array, bigint] => {
    const bytes = from.string()
    const [first = 0, second = 0] = bytes
    // Require a positive number in canonical form, with no unnecessary leading zero.
    if (bytes.length === 0 || first > 127 || (first === 0 && second < 128)) throw bad('one of its numbers is malformed')
    return [bytes, toBigInt(bytes)]
  }
  const [nBytes, n] = number(fields)
  const [eBytes, e] = number(fields)
  const [, d] = number(fields)
  const [, qi] = number(fields)
  const [, p] = number(fields)
  const [, q] = number(fields)
  const comment = fields.text()
  fields.padding()
  const bits = n.toString(2).length
  if (bits < MIN_BITS || bits > MAX_BITS)
    throw bad(`it has ${bits} bits, but only ${MIN_BITS} to ${MAX_BITS} are supported`)
  if (!equalBytes(blob, publicBlob(eBytes, nBytes))) throw bad('its copies of the public key differ')
  const belong = p > 1n && q > 1n && p * q === n && (e * d) % (p - 1n) === 1n && (e * d) % (q - 1n) === 1n
  if (!belong || (qi * q) % p !== 1n) throw bad('its RSA parameters are inconsistent')
  return { privateKey, publicKey: publicKeyLine(TYPE, blob, comment), comment }
}

function publicBlob(e: Uint8Array, n: Uint8Array): Uint8Array<ArrayBuffer> {
  return concatBytes(sized(text.encode(TYPE)), sized(e), sized(n))
}

/** Encodes a positive SSH mpint: big-endian, with a leading zero byte if the top bit is set. */
function mpint(base64url: string | undefined): Uint8Array | undefined {
  if (base64url === undefined) return undefined
  const plain = base64url.replaceAll('-', '+').replaceAll('_', '/')
  const bytes = fromBase64(plain + '='.repeat((4 - (plain.length % 4)) % 4))
  const significant = bytes.slice(bytes.findIndex((byte) => byte !== 0))
  return (significant[0] ?? 0) > 127 ? concatBytes(Uint8Array.of(0), significant) : significant
}

function toBigInt(bytes: Uint8Array): bigint {
  return BigInt(`0x${Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('')}`)
}
