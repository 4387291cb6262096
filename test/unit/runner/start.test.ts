import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { IDENTITY_FILE, SIGNING_KEY_FILE } from '../../../runner/state/identity.ts'
import { fileKeystore } from '../../../runner/state/keystore.ts'
import { startRunner } from '../../../runner/agent/start.ts'
import { newSigningKey } from '../../../src/secrets/signing.ts'
import { collectedLog } from '../../support/collected-log.ts'

test('only one runner process can use a state directory', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'slipway-start-'))
  try {
    const keys = fileKeystore(join(folder, 'state'))
    const identity = { app: 'http://127.0.0.1:1', runner: 'r-1', name: 'closet', appKey: '', repositories: [] }
    keys.write(IDENTITY_FILE, JSON.stringify(identity))
    keys.write(SIGNING_KEY_FILE, await newSigningKey())
    const config = join(folder, 'runner.yaml')
    writeFileSync(config, 'state: state\n', { mode: 0o600 })
    const stop = new AbortController()
    const start = (): Promise<void> => startRunner(config, collectedLog().log, stop.signal)
    const first = start()
    await expect(start()).rejects.toMatchObject({
      code: 'runner.busy',
      what: expect.stringContaining(`process ${process.pid}`),
    })
    stop.abort()
    await first
    await start()
  } finally {
    rmSync(folder, { recursive: true })
  }
})
