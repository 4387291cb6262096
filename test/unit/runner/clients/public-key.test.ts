import { execFileSync } from 'node:child_process'
import { generateKeyPairSync } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { publicKeyOf } from '../../../../runner/clients/ssh/public-key.ts'
import { sshKeyFrom } from '../../../../src/secrets/ssh-key.ts'

test.each([
  ['ecdsa', '384', 'PKCS8', ''],
  ['ecdsa', '521', 'PEM', ''],
  ['rsa', '2048', 'PKCS8', 'passphrase'],
  ['ecdsa', '256', 'RFC4716', ''],
  ['ed25519', '256', 'RFC4716', 'passphrase'],
])('derives the public key that ssh-keygen wrote for %s %s in format %s', (type, bits, format, passphrase) => {
  const directory = mkdtempSync(join(tmpdir(), 'slipway-public-key-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const file = join(directory, 'key')
  execFileSync('ssh-keygen', [
    '-q',
    '-t',
    type,
    '-b',
    bits,
    '-m',
    format,
    '-a',
    '1',
    '-N',
    passphrase,
    '-C',
    '',
    '-f',
    file,
  ])
  expect(publicKeyOf(readFileSync(file, 'utf8'), passphrase || undefined)).toBe(
    readFileSync(`${file}.pub`, 'utf8').trim(),
  )
})

test('derives an Ed25519 key from PKCS #8, as the Flux CLI writes it', () => {
  const { privateKey } = generateKeyPairSync('ed25519')
  const { d = '', x = '' } = privateKey.export({ format: 'jwk' })
  const [seed, publicBytes] = [Buffer.from(d, 'base64url'), Buffer.from(x, 'base64url')]
  const { publicKey } = sshKeyFrom({ seed, publicBytes, check: new Uint8Array(4), comment: '' })
  expect(publicKeyOf(privateKey.export({ type: 'pkcs8', format: 'pem' }).toString())).toBe(publicKey)
})

test.each(['', 'token', '-----BEGIN OPENSSH PRIVATE KEY-----\nAAAA\n-----END OPENSSH PRIVATE KEY-----\n'])(
  'finds no key in %j',
  (text) => expect(publicKeyOf(text)).toBeUndefined(),
)
