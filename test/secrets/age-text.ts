import { armor } from 'age-encryption'
import { Readable } from 'node:stream'
import { buffer, text } from 'node:stream/consumers'
import { sealStream, unsealStream } from '../../src/secrets/age.ts'

/** Encrypts a text with the product's stream functions, as an ASCII-armored age file. */
export async function seal(plaintext: string, recipients: readonly string[]): Promise<string> {
  return armor.encode(await buffer(await sealStream(Readable.from([Buffer.from(plaintext)]), recipients)))
}

export async function unseal(armored: string, identity: string): Promise<string> {
  return text(await unsealStream(Readable.from([armor.decode(armored)]), [identity]))
}
