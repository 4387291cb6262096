import { concatBytes, fromBase64, toBase64 } from '../bytes.ts'

type Bytes = Uint8Array<ArrayBuffer>

/** An AES-256-GCM ciphertext with each part in standard base64. The tag has 16 bytes; the nonce may have any length. */
export interface Ciphertext {
  readonly data: string
  readonly nonce: string
  readonly tag: string
}

/** AES-256-GCM under one key. `context` is the additional authenticated data. */
export interface AesGcm {
  encrypt(
    values: readonly { readonly plain: string | Bytes; readonly nonce: Bytes; readonly context: string }[],
  ): Promise<Ciphertext[]>
  /** Returns undefined in place of each value that fails authentication. */
  decrypt(values: readonly (Ciphertext & { readonly context: string })[]): Promise<(Bytes | undefined)[]>
}

const TAG_BYTES = 16
/** Concurrent operations. More would only fill Web Crypto's queue. */
const BATCH_SIZE = 256

const utf8 = new TextEncoder()

export async function aesGcm(rawKey: Bytes): Promise<AesGcm> {
  const key = await crypto.subtle.importKey('raw', rawKey, 'AES-GCM', false, ['encrypt', 'decrypt'])
  return {
    encrypt: (values) =>
      mapInBatches(values, async ({ plain, nonce, context }) => {
        const bytes = typeof plain === 'string' ? utf8.encode(plain) : plain
        const output = new Uint8Array(await crypto.subtle.encrypt(algorithm(nonce, context), key, bytes))
        return {
          data: toBase64(output.subarray(0, -TAG_BYTES)),
          nonce: toBase64(nonce),
          tag: toBase64(output.subarray(-TAG_BYTES)),
        }
      }),
    decrypt: (values) =>
      mapInBatches(values, async ({ data, nonce, tag, context }) => {
        const input = concatBytes(fromBase64(data), fromBase64(tag))
        const parameters = algorithm(fromBase64(nonce), context)
        try {
          return new Uint8Array(await crypto.subtle.decrypt(parameters, key, input))
        } catch {
          return undefined
        }
      }),
  }
}

function algorithm(iv: Bytes, context: string): AesGcmParams {
  return { name: 'AES-GCM', iv, additionalData: utf8.encode(context), tagLength: TAG_BYTES * 8 }
}

async function mapInBatches<T, R>(items: readonly T[], map: (item: T) => Promise<R>): Promise<R[]> {
  const results: R[] = []
  for (let start = 0; start < items.length; start += BATCH_SIZE)
    results.push(...(await Promise.all(items.slice(start, start + BATCH_SIZE).map(map))))
  return results
}
