type Bytes = Uint8Array<ArrayBuffer>
type Soon<T> = T | Promise<T>

/** A text as AES-256-GCM leaves it, each part in standard base64; the tag has 16 bytes, the nonce any number of them. */
export interface GcmText {
  readonly data: string
  readonly nonce: string
  readonly tag: string
}

/** AES-256-GCM under one key. It takes many texts at once, since calls and promises cost more than short texts do. */
export interface AesGcm {
  /** Seals each of the texts. */
  seal(
    texts: readonly { readonly plain: string | Bytes; readonly nonce: Bytes; readonly context: string }[],
  ): Soon<readonly GcmText[]>
  /** Opens each of the texts; undefined in place of one whose data, tag, nonce or context are not what was sealed. */
  open(texts: readonly (GcmText & { readonly context: string })[]): Soon<readonly (Bytes | undefined)[]>
}

/**
 * The cryptography that age and SOPS files are made of. Web Crypto has all of it and is everywhere; a caller that opens
 * one file and ends, like the command line, hands in what starts faster.
 */
export interface Primitives {
  readonly random: (length: number) => Bytes
  readonly sha512: (data: Bytes) => Soon<Bytes>
  readonly hmacSha256: (key: Bytes, data: Bytes) => Soon<Bytes>
  readonly hkdfSha256: (secret: Bytes, salt: Bytes, info: string, length: number) => Soon<Bytes>
  /** X25519 of a secret scalar and a point; of the base point when none is given. @throws for a point of low order */
  readonly x25519: (scalar: Bytes, point?: Bytes) => Soon<Bytes>
  /** ChaCha20-Poly1305 with a nonce of 12 bytes. */
  readonly chachaSeal: (key: Bytes, nonce: Bytes, plain: Bytes) => Soon<Bytes>
  /** @throws anything when the text is not what was sealed. */
  readonly chachaOpen: (key: Bytes, nonce: Bytes, sealed: Bytes) => Soon<Bytes>
  readonly aesGcm: (key: Bytes) => Soon<AesGcm>
}

/** PKCS #8 before a raw X25519 secret: the one form that is imported everywhere without its public half. */
export const PKCS8_X25519 = Uint8Array.from([0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, 0x6e, 4, 0x22, 4, 0x20])
