import { armor } from 'age-encryption'
import { Readable } from 'node:stream'
import { buffer, text } from 'node:stream/consumers'
import { encryptStream, decryptStream } from '../../../src/secrets/age.ts'

/** Encrypts a text with the product's stream functions, as an ASCII-armored age file. */
export async function seal(plaintext: string, recipients: readonly string[]): Promise<string> {
  return armor.encode(await buffer(await encryptStream(Readable.from([Buffer.from(plaintext)]), recipients)))
}

export async function unseal(armored: string, identity: string): Promise<string> {
  return text(await decryptStream(Readable.from([armor.decode(armored)]), [identity]))
}
