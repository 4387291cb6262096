/** Kinds of deploy keys, as a spec names them. */
export const KEY_TYPES = ['ed25519', 'rsa-4096'] as const
export type KeyType = (typeof KEY_TYPES)[number]

/** What is made where nothing else is asked for: short, fast, and taken by every forge that Slipway knows. */
export const DEFAULT_KEY_TYPE: KeyType = 'ed25519'

/**
 * The public half as OpenSSH writes it. A modulus of 4,096 bits under the usual exponent, 65,537, always begins with the
 * same characters and has the same length.
 * @see https://www.rfc-editor.org/rfc/rfc4253#section-6.6
 */
const LINES: Readonly<Record<KeyType, RegExp>> = {
  ed25519: /^ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI[A-Za-z0-9+/]{43}(?: .{0,200})?$/,
  'rsa-4096': /^ssh-rsa AAAAB3NzaC1yc2EAAAADAQABAAACAQ[A-Za-z0-9+/]{684}==(?: .{0,200})?$/,
}

/** Kind of a public key line; `undefined` for whatever no runner makes. */
export function keyTypeOf(publicKey: string): KeyType | undefined {
  return KEY_TYPES.find((type) => LINES[type].test(publicKey))
}

/** A kind in words for people. */
export function describeKeyType(type: KeyType): string {
  return type === 'rsa-4096' ? 'RSA 4096' : 'Ed25519'
}
