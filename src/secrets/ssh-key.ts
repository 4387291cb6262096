import { Problem } from '../core/problem.ts'
import { concatBytes, equalBytes, fromBase64, toBase64 } from './bytes.ts'
import { badSshKey, publicKeyLine, readOpenSshKey, sized, writeOpenSshKey } from './openssh-key-file.ts'

/** An ed25519 or RSA key pair in OpenSSH's forms. */
export interface SshKeyPair {
  /** Whole private key file with its final newline: controllers that read it insist on that newline. */
  readonly privateKey: string
  /** `ssh-ed25519 AAAA… comment` or `ssh-rsa AAAA… comment`, without a space at the end when there is no comment. */
  readonly publicKey: string
}

const TYPE = 'ssh-ed25519'

const text = new TextEncoder()

/** Makes a new ed25519 key pair with Web Crypto's randomness. */
export async function newSshKey(comment: string): Promise<SshKeyPair> {
  const pair = await crypto.subtle.generateKey('Ed25519', true, ['sign', 'verify'])
  if (!('privateKey' in pair)) throw new TypeError('Ed25519 key generation returned no key pair')
  const seed = new Uint8Array(await crypto.subtle.exportKey('pkcs8', pair.privateKey)).slice(-32)
  const publicBytes = new Uint8Array(await crypto.subtle.exportKey('raw', pair.publicKey))
  const check = crypto.getRandomValues(new Uint8Array(4))
  return sshKeyFrom({ seed, publicBytes, check, comment })
}

/** Writes the OpenSSH forms of given key material; `check` are the four random bytes that the format repeats. */
export function sshKeyFrom(parts: {
  readonly seed: Uint8Array
  readonly publicBytes: Uint8Array
  readonly check: Uint8Array
  readonly comment: string
}): SshKeyPair {
  const { seed, publicBytes, check, comment } = parts
  const blob = publicBlob(publicBytes)
  const fields = [publicBytes, concatBytes(seed, publicBytes)]
  return {
    privateKey: writeOpenSshKey({ type: TYPE, blob, fields, check, comment }),
    publicKey: publicKeyLine(TYPE, blob, comment),
  }
}

/**
 * Reads an unencrypted OpenSSH ed25519 private key file, checking everything that the format repeats.
 * @throws Problem `secrets.ssh-key` when it is anything else; the text itself is never quoted.
 */
export async function readSshKey(
  file: string,
): Promise<SshKeyPair & { readonly seed: Uint8Array; readonly comment: string }> {
  const bad = badSshKey('Use an ed25519 key without a passphrase, as `ssh-keygen -t ed25519 -N ""` creates.')
  const { type, blob, fields, privateKey } = readOpenSshKey(file, bad)
  if (type !== TYPE) throw bad('it is not an ed25519 key')
  const publicBytes = fields.string()
  const privateBytes = fields.string()
  const comment = fields.text()
  fields.padding()
  if (publicBytes.length !== 32 || privateBytes.length !== 64) throw bad('its key has the wrong length')
  const seed = privateBytes.slice(0, 32)
  if (!equalBytes(privateBytes.slice(32), publicBytes) || !equalBytes(blob, publicBlob(publicBytes)))
    throw bad('its copies of the public key differ')
  if (!equalBytes(await publicOf(seed), publicBytes)) throw bad('its public key does not match its private key')
  return { privateKey, publicKey: publicKeyLine(TYPE, blob, comment), seed, comment }
}

/** `SHA256:…` of a public key line, as OpenSSH and the forges show it. */
export async function sshFingerprint(publicKey: string): Promise<string> {
  const digest = await crypto.subtle.digest('SHA-256', sshBlob(publicKey))
  return `SHA256:${toBase64(new Uint8Array(digest)).replace(/=+$/, '')}`
}

/**
 * The binary blob of a public key line or known_hosts key: what keys are compared by, since comments differ.
 * @throws Problem `secrets.ssh-public-key`
 */
export function sshBlob(publicKey: string): Uint8Array<ArrayBuffer> {
  const [type, body] = publicKey.trim().split(/\s+/)
  try {
    const blob = fromBase64(body ?? '')
    const length = new DataView(blob.buffer).getUint32(0)
    if (type !== undefined && new TextDecoder().decode(blob.slice(4, 4 + length)) === type) return blob
  } catch {
    // falls through to the one message below
  }
  throw new Problem({
    code: 'secrets.ssh-public-key',
    what: 'invalid SSH public key: expected "ssh-ed25519 AAAA…" or "ssh-rsa AAAA…"',
    retry: 'never',
  })
}

/** Whether two public key lines name the same key. */
export function sameSshKey(a: string, b: string): boolean {
  return equalBytes(sshBlob(a), sshBlob(b))
}

async function publicOf(seed: Uint8Array): Promise<Uint8Array> {
  const prefix = Uint8Array.from([0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, 0x70, 4, 0x22, 4, 0x20])
  const key = await crypto.subtle.importKey('pkcs8', concatBytes(prefix, seed), 'Ed25519', true, ['sign'])
  const jwk = await crypto.subtle.exportKey('jwk', key)
  const padded = (jwk.x ?? '').replaceAll('-', '+').replaceAll('_', '/')
  return fromBase64(padded + '='.repeat((4 - (padded.length % 4)) % 4))
}

function publicBlob(publicBytes: Uint8Array): Uint8Array<ArrayBuffer> {
  return concatBytes(sized(text.encode(TYPE)), sized(publicBytes))
}
