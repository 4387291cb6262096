import { beforeAll, describe, expect, test } from 'vitest'
import { newSshKey, sshBlob, type SshKeyPair } from '../../../src/secrets/ssh-key.ts'
import { newRsaSshKey, readRsaSshKey } from '../../../src/secrets/ssh-rsa-key.ts'

describe('RSA keys', () => {
  let key: SshKeyPair
  beforeAll(async () => {
    key = await newRsaSshKey('slipway/home')
  })

  test('generates a 4096-bit key that parses back unchanged', async () => {
    expect(key.publicKey).toMatch(/^ssh-rsa AAAAB3NzaC1yc2EAAAADAQABAAACAQ[A-Za-z0-9+/]+=* slipway\/home$/)
    // Type, exponent and modulus with their lengths: 4+7, 4+3, 4+1+512 bytes.
    expect(sshBlob(key.publicKey)).toHaveLength(535)
    expect(await readRsaSshKey(key.privateKey)).toEqual({ ...key, comment: 'slipway/home' })
    expect(await readRsaSshKey(key.privateKey.replaceAll('\n', '\r\n'))).toMatchObject(key)
  })

  test('detects a flipped bit in any RSA parameter', async () => {
    const bytes = bodyOf(key.privateKey)
    // The public key is at bytes 58 to 593, followed by the private key: n, e, d, qi, p, q.
    const inside = [100, 590, 700, 1_130, 1_400, 1_800, 2_100, 2_300]
    for (const at of inside) {
      const damaged = Uint8Array.from(bytes)
      damaged[at]! ^= 1
      await expect(readRsaSshKey(fileOf(damaged)), `byte ${at}`).rejects.toMatchObject({ code: 'secrets.ssh-key' })
    }
  })

  test('rejects every truncated file', async () => {
    const bytes = bodyOf(key.privateKey)
    for (let length = 0; length < bytes.length; length += 97)
      await expect(readRsaSshKey(fileOf(bytes.slice(0, length)))).rejects.toMatchObject({ code: 'secrets.ssh-key' })
  })

  test('rejects a key of another type', async () => {
    const { privateKey } = await newSshKey('x')
    await expect(readRsaSshKey(privateKey)).rejects.toThrow('it is not an RSA key')
  })
})

function bodyOf(file: string): Uint8Array {
  return Uint8Array.from(Buffer.from(file.trim().split('\n').slice(1, -1).join(''), 'base64'))
}

function fileOf(body: Uint8Array): string {
  const lines =
    Buffer.from(body)
      .toString('base64')
      .match(/.{1,70}/g) ?? []
  return ['-----BEGIN OPENSSH PRIVATE KEY-----', ...lines, '-----END OPENSSH PRIVATE KEY-----', ''].join('\n')
}
