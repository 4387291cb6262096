import { armor } from 'age-encryption'
import { expect, test } from 'vitest'
import { newAgeKey } from '../../../../src/secrets/age.ts'
import { unwrapper, wrapKey } from '../../../../src/secrets/sops/recipient.ts'
import { newSshKey } from '../../../../src/secrets/ssh-key.ts'

const where = { file: 'x' }
const dataKey = crypto.getRandomValues(new Uint8Array(32))
const { identity, recipient } = await newAgeKey()
const wrapped = await wrapKey(recipient, dataKey, where)
const BROKEN_SSH_KEY = '-----BEGIN OPENSSH PRIVATE KEY-----\nAAAA\n-----END OPENSSH PRIVATE KEY-----\n'

test('only the matching identity unwraps a data key', async () => {
  const other = (await newAgeKey()).identity
  expect(await unwrapper([other, identity], where)(wrapped)).toEqual(dataKey)
  expect(await unwrapper([other], where)(wrapped)).toBeUndefined()
  expect(await unwrapper([], where)(wrapped)).toBeUndefined()
})

test('accepts keys in either case', async () => {
  const armored = await wrapKey(recipient.toUpperCase(), dataKey, where)
  expect(await unwrapper([identity.toLowerCase()], where)(armored)).toEqual(dataKey)
})

test('rejects an age file with any byte changed', async () => {
  const unwrap = unwrapper([identity], where)
  const bytes = armor.decode(wrapped)
  for (const [i, byte] of bytes.entries()) expect(await unwrap(armor.encode(bytes.with(i, byte ^ 1)))).toBeUndefined()
})

test('reports a mistyped identity without quoting it', () => {
  const mistyped = identity.slice(0, -1) + (identity.endsWith('Q') ? 'P' : 'Q')
  const problem = { code: 'sops.bad-identity', message: expect.not.stringContaining(identity.slice(20, 40)) }
  expect(() => unwrapper([mistyped], where)).toThrow(expect.objectContaining(problem))
})

test('reports a mistyped recipient', async () => {
  const mistyped = recipient.slice(0, -1) + (recipient.endsWith('q') ? 'p' : 'q')
  await expect(wrapKey(mistyped, dataKey, where)).rejects.toMatchObject({ code: 'sops.bad-recipient' })
})

test('an unusable SSH key fails only for files with an SSH recipient', async () => {
  const unwrap = unwrapper([BROKEN_SSH_KEY, identity], where)
  expect(await unwrap(wrapped)).toEqual(dataKey)
  const forSsh = await wrapKey((await newSshKey('')).publicKey, dataKey, where)
  await expect(unwrap(forSsh)).rejects.toMatchObject({ code: 'sops.bad-identity' })
})
