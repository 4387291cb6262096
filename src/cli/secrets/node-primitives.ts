import {
  createCipheriv,
  createDecipheriv,
  createHash,
  createHmac,
  createPrivateKey,
  createPublicKey,
  createSecretKey,
  diffieHellman,
  hkdfSync,
  randomFillSync,
} from 'node:crypto'
import { PKCS8_X25519, type Primitives } from '../../secrets/primitives.ts'
import { GcmOfMany } from './gcm-of-many.ts'

const TAG = { authTagLength: 16 }
const TAG_BYTES = 16
const BASE_POINT = Uint8Array.from({ length: 32 }, (_, i) => (i === 0 ? 9 : 0))
/** Chance is fetched by so much at once: a file of a thousand values needs a thousand nonces. */
const RANDOM_POOL_BYTES = 8 * 1024

/** From so many texts on, none longer than that, they are worked on together; see docs/decisions/0012-gcm-of-many.md. */
const MANY = 100
const SHORT = 1_024

const base64url = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64url')
const own = (bytes: Uint8Array): Uint8Array<ArrayBuffer> => Uint8Array.from(bytes)

/**
 * Node's own cryptography, in the order in which it is called. A process that opens one file spends more time on what
 * Web Crypto has to load and on its queue than on the values.
 */
export function nodePrimitives(): Primitives {
  let pool = new Uint8Array(0)
  let used = 0
  return {
    random(length) {
      if (length > RANDOM_POOL_BYTES) return randomFillSync(new Uint8Array(length))
      if (used + length > pool.length) {
        pool = randomFillSync(new Uint8Array(RANDOM_POOL_BYTES))
        used = 0
      }
      used += length
      return pool.slice(used - length, used)
    },
    sha512: (data) => own(createHash('sha512').update(data).digest()),
    hmacSha256: (key, data) => own(createHmac('sha256', key).update(data).digest()),
    hkdfSha256: (secret, salt, info, length) => new Uint8Array(hkdfSync('sha256', secret, salt, info, length)),
    x25519(scalar, point = BASE_POINT) {
      const privateKey = createPrivateKey({ key: Buffer.concat([PKCS8_X25519, scalar]), format: 'der', type: 'pkcs8' })
      const publicKey = createPublicKey({ key: { kty: 'OKP', crv: 'X25519', x: base64url(point) }, format: 'jwk' })
      // It refuses points of low order itself.
      return own(diffieHellman({ privateKey, publicKey }))
    },
    chachaSeal(key, nonce, plain) {
      const cipher = createCipheriv('chacha20-poly1305', key, nonce, TAG)
      return own(Buffer.concat([cipher.update(plain), cipher.final(), cipher.getAuthTag()]))
    },
    chachaOpen(key, nonce, sealed) {
      const cipher = createDecipheriv('chacha20-poly1305', key, nonce, TAG)
      cipher.setAuthTag(sealed.subarray(sealed.length - TAG_BYTES))
      const plain = cipher.update(sealed.subarray(0, sealed.length - TAG_BYTES))
      return own(Buffer.concat([plain, cipher.final()]))
    },
    aesGcm(bytes) {
      const key = createSecretKey(bytes)
      let many: GcmOfMany | undefined
      const forMany = (): GcmOfMany => (many ??= new GcmOfMany(bytes))
      return {
        seal(texts) {
          const plain = texts.map((one) => one.plain)
          if (areMany(plain)) return forMany().seal(plain, texts)
          return texts.map(({ plain, nonce, context }) => {
            const cipher = createCipheriv('aes-256-gcm', key, nonce, TAG).setAAD(Buffer.from(context))
            const data =
              typeof plain === 'string'
                ? cipher.update(plain, 'utf8', 'base64')
                : cipher.update(plain, undefined, 'base64')
            return {
              data: data + cipher.final('base64'),
              nonce: Buffer.from(nonce).toString('base64'),
              tag: cipher.getAuthTag().toString('base64'),
            }
          })
        },
        open(texts) {
          if (areMany(texts.map(({ data }) => data))) return forMany().open(texts)
          return texts.map(({ data, nonce, tag, context }) => {
            try {
              const cipher = createDecipheriv('aes-256-gcm', key, Buffer.from(nonce, 'base64'), TAG)
              cipher.setAAD(Buffer.from(context)).setAuthTag(Buffer.from(tag, 'base64'))
              const plain = cipher.update(data, 'base64')
              cipher.final()
              return plain
            } catch {
              return undefined
            }
          })
        },
      }
    },
  }
}

function areMany(texts: readonly (string | Uint8Array)[]): texts is readonly string[] {
  return texts.length >= MANY && texts.every((text) => typeof text === 'string' && text.length <= SHORT)
}
