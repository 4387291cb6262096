import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, test } from 'vitest'
import { newAgeKey } from '../../../src/secrets/age.ts'
import { seal, unseal } from '../../unit/secrets/age-text.ts'
import { program } from './program.ts'

const age = program('age')
const keygen = program('age-keygen')
const folder = mkdtempSync(join(tmpdir(), 'slipway-age-'))
afterAll(() => rmSync(folder, { recursive: true, force: true }))

const SECRET = 'password: "täglich"\n'

describe('the age binary', () => {
  const run = (path: string, args: readonly string[], input = ''): string =>
    execFileSync(path, args, { input, encoding: 'utf8' })
  const file = (name: string, text: string): string => {
    writeFileSync(join(folder, name), text, { mode: 0o600 })
    return join(folder, name)
  }

  test('decrypts what Slipway encrypted', async () => {
    const { identity, recipient } = await newAgeKey()
    const sealed = await seal(SECRET, [recipient])
    expect(run(age, ['--decrypt', '--identity', file('ours', `${identity}\n`)], sealed)).toBe(SECRET)
  })

  test('encrypts what Slipway can decrypt', async () => {
    const { identity, recipient } = await newAgeKey()
    const sealed = run(age, ['--encrypt', '--armor', '--recipient', recipient], SECRET)
    expect(await unseal(sealed, identity)).toBe(SECRET)
  })

  test('derives the recipient of an identity as we do', async () => {
    const { identity, recipient } = await newAgeKey()
    expect(run(keygen, ['-y', file('identity', `${identity}\n`)]).trim()).toBe(recipient)
  })
})
