import { mkdtempSync, renameSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { RunnerConfig } from '../../../runner/config.ts'
import { enroll } from '../../../runner/agent/enroll.ts'
import { IDENTITY_FILE, readIdentity, SIGNING_KEY_FILE } from '../../../runner/state/identity.ts'
import { fileKeystore } from '../../../runner/state/keystore.ts'
import { newSigningKey, signerFrom } from '../../../src/secrets/signing.ts'

const folder = mkdtempSync(join(tmpdir(), 'slipway-enroll-'))
const keys = fileKeystore(folder)
/** The repository URL that the app reports. */
let sshUrl = ''
let appKey = ''
const server = createServer((request, response) => {
  request.resume().on('end', () => {
    const offer = {
      repository: '77',
      fullName: 'jane/homelab',
      sshUrl,
      branch: 'main',
      knownHosts: ['git.example ssh-ed25519 AAAA'],
    }
    response.writeHead(200, { 'content-type': 'application/json' })
    response.end(JSON.stringify({ wire: 1, runner: 'r1', appKey, repositories: [offer] }))
  })
})
beforeAll(async () => {
  appKey = (await signerFrom(await newSigningKey())).publicKey
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
})
afterAll(async () => {
  await new Promise<void>((resolve) => server.close(() => resolve()))
  rmSync(folder, { recursive: true, force: true })
})

const enrolled = (url: string) => {
  sshUrl = url
  const app = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  return enroll({ app, token: 'slw_abcdefgh', name: 'closet', config: {} as RunnerConfig, keys })
}

test('the app cannot substitute another repository for the one in runner.yaml', async () => {
  await expect(enrolled('ssh://git@git.example/mallory/lab.git')).rejects.toMatchObject({
    code: 'runner.other-repository',
    what: 'the app reports that jane/homelab is at ssh://git@git.example/mallory/lab.git',
  })
  expect(readIdentity(keys)).toBeUndefined()
  expect((await enrolled('ssh://git@git.example:2222/jane/homelab.git')).repositories).toHaveLength(1)
  await expect(enrolled('ssh://git@evil.example/jane/homelab.git')).rejects.toMatchObject({
    what: expect.stringContaining('it was at ssh://git@git.example:2222/jane/homelab.git'),
  })
  expect(readIdentity(keys)?.repositories[0]?.sshUrl).toBe('ssh://git@git.example:2222/jane/homelab.git')
})

test('a runner whose app has a new signing key enrolls again, and keeps the keys to its machines', async () => {
  const here = 'ssh://git@git.example:2222/jane/homelab.git'
  await enrolled(here)
  const site = await keys.sshKey('site/key', 'slipway')
  const signingKey = keys.read(SIGNING_KEY_FILE)
  appKey = (await signerFrom(await newSigningKey())).publicKey
  const file = keys.path(IDENTITY_FILE)
  await expect(enrolled(here)).rejects.toMatchObject({
    code: 'runner.app-key',
    remedy: expect.stringContaining(`rename ${file} to`),
  })
  renameSync(file, `${file}.old`)
  expect((await enrolled(here)).appKey).toBe(appKey)
  expect(await keys.sshKey('site/key', 'slipway')).toEqual(site)
  expect(keys.read(SIGNING_KEY_FILE)).toBe(signingKey)
})
