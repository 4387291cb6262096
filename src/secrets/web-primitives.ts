import { chacha20poly1305 } from '@noble/ciphers/chacha.js'
import { concatBytes, fromBase64, toBase64 } from './bytes.ts'
import { PKCS8_X25519, type Primitives } from './primitives.ts'

type Bytes = Uint8Array<ArrayBuffer>

const utf8 = new TextEncoder()
const TAG_BITS = 128
/** Texts worked on at once; more only fills Web Crypto's queue. */
const BATCH = 256
/** u = 9. */
const BASE_POINT = Uint8Array.from({ length: 32 }, (_, i) => (i === 0 ? 9 : 0))

export const webPrimitives: Primitives = {
  random: (length) => crypto.getRandomValues(new Uint8Array(length)),
  sha512: async (data) => new Uint8Array(await crypto.subtle.digest('SHA-512', data)),
  async hmacSha256(key, data) {
    const imported = await crypto.subtle.importKey('raw', key, { name: 'HMAC', hash: 'SHA-256' }, false, ['sign'])
    return new Uint8Array(await crypto.subtle.sign('HMAC', imported, data))
  },
  async hkdfSha256(secret, salt, info, length) {
    const key = await crypto.subtle.importKey('raw', secret, 'HKDF', false, ['deriveBits'])
    const from = { name: 'HKDF', hash: 'SHA-256', salt, info: utf8.encode(info) }
    return new Uint8Array(await crypto.subtle.deriveBits(from, key, length * 8))
  },
  async x25519(scalar, point = BASE_POINT) {
    const secret = await crypto.subtle.importKey('pkcs8', concatBytes(PKCS8_X25519, scalar), 'X25519', false, [
      'deriveBits',
    ])
    const other = await crypto.subtle.importKey('raw', point, 'X25519', false, [])
    const shared = new Uint8Array(await crypto.subtle.deriveBits({ name: 'X25519', public: other }, secret, 256))
    if (shared.every((byte) => byte === 0)) throw new TypeError('a point of low order')
    return shared
  },
  chachaSeal: (key, nonce, plain) => Uint8Array.from(chacha20poly1305(key, nonce).encrypt(plain)),
  chachaOpen: (key, nonce, sealed) => Uint8Array.from(chacha20poly1305(key, nonce).decrypt(sealed)),
  async aesGcm(key) {
    const imported = await crypto.subtle.importKey('raw', key, 'AES-GCM', false, ['encrypt', 'decrypt'])
    const how = (iv: Bytes, additionalData: Bytes): AesGcmParams => ({
      name: 'AES-GCM',
      iv,
      additionalData,
      tagLength: TAG_BITS,
    })
    return {
      seal: (texts) =>
        inBatches(texts, async ({ plain, nonce, context }) => {
          const bytes = typeof plain === 'string' ? utf8.encode(plain) : plain
          const sealed = new Uint8Array(await crypto.subtle.encrypt(how(nonce, utf8.encode(context)), imported, bytes))
          const split = sealed.length - TAG_BITS / 8
          return {
            data: toBase64(sealed.subarray(0, split)),
            nonce: toBase64(nonce),
            tag: toBase64(sealed.subarray(split)),
          }
        }),
      open: (texts) =>
        inBatches(texts, async ({ data, nonce, tag, context }) => {
          const sealed = concatBytes(fromBase64(data), fromBase64(tag))
          const parameters = how(fromBase64(nonce), utf8.encode(context))
          try {
            return new Uint8Array(await crypto.subtle.decrypt(parameters, imported, sealed))
          } catch {
            return undefined
          }
        }),
    }
  },
}

async function inBatches<T, R>(items: readonly T[], each: (item: T) => Promise<R>): Promise<R[]> {
  const results: R[] = []
  for (let at = 0; at < items.length; at += BATCH)
    results.push(...(await Promise.all(items.slice(at, at + BATCH).map(each))))
  return results
}
