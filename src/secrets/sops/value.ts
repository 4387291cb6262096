import type { Ciphertext } from './aes-gcm.ts'
import { floatPlain, isInt64 } from './formats/number.ts'
import { sopsError, type Where } from './error.ts'
import { canonicalTime } from './formats/time.ts'
import { comment, textOrBytes, type Leaf } from './tree.ts'

/** SOPS writes 32-byte AES-GCM nonces. Readers accept other lengths. */
const NONCE_BYTES = 32
/** A 16-byte tag in base64. */
const TAG_CHARACTERS = 24
/** 64 bytes in base64. GCM allows any length, but no known writer uses more. */
const MAX_NONCE_CHARACTERS = 88

const utf8 = new TextEncoder()

/** The content that is encrypted and hashed into the MAC. Strings are encoded as UTF-8. Nulls are never visited. */
export function leafContent(leaf: Leaf): string | Uint8Array<ArrayBuffer> {
  switch (leaf.kind) {
    case 'null':
      return ''
    case 'str':
    case 'bytes':
    case 'time':
      return leaf.value
    case 'int':
      return leaf.value.toString()
    case 'float':
      return floatPlain(leaf.value)
    case 'bool':
      return leaf.value ? 'True' : 'False'
    case 'comment':
      return leaf.text
    default:
      return leaf satisfies never
  }
}

export function leafBytes(leaf: Leaf): Uint8Array<ArrayBuffer> {
  const content = leafContent(leaf)
  return typeof content === 'string' ? utf8.encode(content) : content
}

/**
 * The additional authenticated data that binds a value to its path: each mapping key followed by a colon. List indexes
 * are not included.
 */
export function valueContext(path: readonly string[]): string {
  return `${path.join(':')}:`
}

export interface EncryptedValue extends Ciphertext {
  readonly type: string
}

/** The canonical form. The base64 lengths are checked separately. */
const CANONICAL_VALUE =
  /^ENC\[AES256_GCM,data:([A-Za-z0-9+/]+={0,2}),iv:([A-Za-z0-9+/]+={0,2}),tag:([A-Za-z0-9+/]+={0,2}),type:([a-z]+)\]$/
/** The pattern that SOPS uses: greedy and without an end anchor. Each part must then be strict base64. */
const LENIENT_VALUE = /^ENC\[AES256_GCM,data:(.+),iv:(.+),tag:(.+),type:(.+)\]/
const BASE64 = /^[A-Za-z0-9+/]+={0,2}$/

/** @throws Problem `sops.not-sealed`, `sops.bad-encoding` */
export function parseValue(text: string, where: Where): EncryptedValue {
  const match = CANONICAL_VALUE.exec(text)
  const data = match?.[1] ?? ''
  const nonce = match?.[2] ?? ''
  const tag = match?.[3] ?? ''
  const type = match?.[4] ?? ''
  const isCanonical = match !== null && data.length % 4 === 0 && nonce.length % 4 === 0 && tag.length % 4 === 0
  const encrypted = isCanonical ? { data, nonce, tag, type } : parseLeniently(text, where)
  const { length } = encrypted.tag
  if (length !== TAG_CHARACTERS || !encrypted.tag.endsWith('==') || encrypted.nonce.length > MAX_NONCE_CHARACTERS)
    throw sopsError(
      'bad-encoding',
      'an encrypted value has a tag or nonce of the wrong length',
      where,
      'Restore the file from Git.',
    )
  return encrypted
}

function parseLeniently(text: string, where: Where): EncryptedValue {
  const match = text.startsWith('ENC[AES256_GCM,') ? LENIENT_VALUE.exec(text) : null
  if (match === null)
    throw sopsError(
      'not-sealed',
      'expected an encrypted value but found plaintext',
      where,
      'Restore the file from Git or re-encrypt it. If the value was a secret, rotate it.',
    )
  const [, data = '', nonce = '', tag = '', type = ''] = match
  for (const [name, base64] of Object.entries({ data, iv: nonce, tag }))
    if (base64.length % 4 !== 0 || !BASE64.test(base64))
      throw sopsError(
        'bad-encoding',
        `the ${name} of an encrypted value is not base64`,
        where,
        'Restore the file from Git.',
      )
  return { data, nonce, tag, type }
}

/**
 * Converts the result of AES-GCM decryption to a typed leaf.
 * @throws Problem `sops.auth-failed` if the data key, path or ciphertext changed; `sops.bad-value` for an invalid type.
 */
export function parseDecrypted(plain: Uint8Array<ArrayBuffer> | undefined, type: string, where: Where): Leaf {
  if (plain === undefined)
    throw sopsError(
      'auth-failed',
      'an encrypted value failed authentication: it was changed, moved or renamed after encryption, or belongs to another file',
      where,
      'Restore the file from Git.',
    )
  const leaf = readLeaf(plain, type)
  if (leaf === undefined)
    throw sopsError('bad-value', `a decrypted value does not match its declared type "${typeName(type)}"`, where)
  return leaf
}

/** Formats a ciphertext as an `ENC[…]` string. */
export function printValue({ data, nonce, tag }: Ciphertext, leaf: Leaf): string {
  const type = leaf.kind === 'bytes' ? 'str' : leaf.kind
  return `ENC[AES256_GCM,data:${data},iv:${nonce},tag:${tag},type:${type}]`
}

export function newNonce(random: (length: number) => Uint8Array<ArrayBuffer>): Uint8Array<ArrayBuffer> {
  return random(NONCE_BYTES)
}

function readLeaf(plain: Uint8Array<ArrayBuffer>, type: string): Leaf | undefined {
  if (type === 'str' || type === 'bytes') return textOrBytes(plain)
  const text = new TextDecoder('utf-8', { ignoreBOM: true }).decode(plain)
  switch (type) {
    case 'comment':
      return comment(text)
    case 'int':
      return readInt(text)
    case 'float':
      return readFloat(text)
    case 'bool':
      if (['1', 't', 'T', 'TRUE', 'true', 'True'].includes(text)) return { kind: 'bool', value: true }
      return ['0', 'f', 'F', 'FALSE', 'false', 'False'].includes(text) ? { kind: 'bool', value: false } : undefined
    case 'time': {
      const value = canonicalTime(text)
      return value === undefined ? undefined : { kind: 'time', value }
    }
    default:
      return undefined
  }
}

/** A 64-bit integer has at most 19 digits. Leading zeros are accepted as in SOPS, up to this bound. */
const MAX_NUMBER_CHARACTERS = 1_100

function readInt(text: string): Leaf | undefined {
  if (text.length > MAX_NUMBER_CHARACTERS || !/^[-+]?\d+$/.test(text)) return undefined
  const value = BigInt(text.replace('+', ''))
  return isInt64(value) ? { kind: 'int', value } : undefined
}

function readFloat(text: string): Leaf | undefined {
  const special = /^([-+]?)(inf|infinity|nan)$/i.exec(text)
  if (special !== null) {
    const [, sign, word = ''] = special
    if (word.toLowerCase() === 'nan') return sign === '' ? { kind: 'float', value: NaN } : undefined
    return { kind: 'float', value: sign === '-' ? -Infinity : Infinity }
  }
  if (text.length > MAX_NUMBER_CHARACTERS || !/^[-+]?(\d+\.?\d*|\.\d+)([eE][-+]?\d+)?$/.test(text)) return undefined
  const value = Number(text)
  return Number.isFinite(value) ? { kind: 'float', value } : undefined
}

/** The type is not secret, but it is untrusted, so it is quoted only if it looks like a type name. */
function typeName(type: string): string {
  return /^[a-z]{1,20}$/.test(type) ? type : '?'
}
