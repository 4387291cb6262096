import { Decrypter, Encrypter, generateHybridIdentity, generateIdentity, identityToRecipient } from 'age-encryption'

/** An age key pair. The recipient encrypts and the identity decrypts. */
export interface AgeKeyPair {
  /** `AGE-SECRET-KEY-1…` */
  readonly identity: string
  /** `age1…` */
  readonly recipient: string
}

export async function newAgeKey(): Promise<AgeKeyPair> {
  const identity = await generateIdentity()
  return { identity, recipient: await identityToRecipient(identity) }
}

/** A post-quantum hybrid pair (ML-KEM-768 with X25519): `AGE-SECRET-KEY-PQ-1…`, `age1pq1…`. */
export async function newHybridAgeKey(): Promise<AgeKeyPair> {
  const identity = await generateHybridIdentity()
  return { identity, recipient: await identityToRecipient(identity) }
}

export function ageRecipient(identity: string): Promise<string> {
  return identityToRecipient(identity)
}

/** Reads an age identity file. Only its plugin can read a plugin's identity, so that is no key pair and not malformed. */
export async function readAgeKeyFile(
  text: string,
): Promise<{ readonly keys: readonly AgeKeyPair[]; readonly hasPlugin: boolean; readonly isMalformed: boolean }> {
  const lines = text
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '' && !line.startsWith('#'))
  const identities = lines.filter((line) => !line.startsWith('AGE-PLUGIN-'))
  const keys: AgeKeyPair[] = []
  for (const identity of identities) {
    // The error may quote the key.
    const recipient = await ageRecipient(identity).catch(() => undefined)
    if (recipient !== undefined) keys.push({ identity, recipient })
  }
  return { keys, hasPlugin: identities.length < lines.length, isMalformed: keys.length < identities.length }
}

/**
 * Encrypts a stream to recipients as a binary age file, in 64 KiB chunks, without buffering the whole input or output.
 */
export async function encryptStream(
  plaintext: AsyncIterable<Uint8Array>,
  recipients: readonly string[],
): Promise<AsyncIterable<Uint8Array>> {
  const encrypter = new Encrypter()
  for (const recipient of recipients) encrypter.addRecipient(recipient)
  return encrypter.encrypt(streamOf(plaintext))
}

/**
 * Decrypts a binary age stream with the first matching identity. Chunks are yielded as they are authenticated, so a
 * truncated file fails only at its end.
 * @throws Error if no identity matches or the file was modified.
 */
export async function decryptStream(
  ciphertext: AsyncIterable<Uint8Array>,
  identities: readonly string[],
): Promise<AsyncIterable<Uint8Array>> {
  const decrypter = new Decrypter()
  for (const identity of identities) decrypter.addIdentity(identity)
  return decrypter.decrypt(streamOf(ciphertext))
}

function streamOf(bytes: AsyncIterable<Uint8Array>): ReadableStream<Uint8Array> {
  const source = bytes[Symbol.asyncIterator]()
  return new ReadableStream<Uint8Array>({
    async pull(controller) {
      let next = await source.next()
      // Skip empty chunks: they would leave the reader waiting for a pull that never comes.
      while (next.done !== true && next.value.length === 0) next = await source.next()
      if (next.done === true) controller.close()
      else controller.enqueue(next.value)
    },
    async cancel() {
      await source.return?.()
    },
  })
}
