import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { fileBackups } from '../../../../runner/state/backup-directory.ts'
import { restoreKeys } from '../../../../runner/backup/restore-keys.ts'
import { fileKeystore } from '../../../../runner/state/keystore.ts'
import { fileLanKeys } from '../../../../runner/state/file-keys.ts'
import { systemClock } from '../../../../runner/clients/system-clock.ts'
import type { BackupContents } from '../../../../runner/lan/backup.ts'

let folder: string
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'slipway-restore-'))
})
afterEach(() => rmSync(folder, { recursive: true, force: true }))

test('restores a pending rotation key only if the key has not been rotated since', async () => {
  const store = fileKeystore(join(folder, 'state'))
  const keys = fileLanKeys(store, '77', 'home', systemClock)
  await keys.ageKey()
  await keys.deployKey()
  const next = [(await keys.nextAgeKey()).identity, (await keys.nextDeployKey()).publicKey]
  const contents = {
    manifest: { repository: '77', cluster: 'home' },
    keystore: fileBackups(store, '77', 'home').keys(),
  } as unknown as BackupContents
  for (let times = 0; times < 2; times++) {
    await keys.nextAgeKey()
    await keys.switchAgeKey()
    await keys.nextDeployKey()
    await keys.switchDeployKey()
  }
  const present = (await keys.ageKey()).identity
  restoreKeys(store, '77', contents)
  expect([await keys.ageIdentities(), await keys.pendingDeployKey()]).toEqual([present, undefined])

  const lost = fileKeystore(join(folder, 'new'))
  restoreKeys(lost, '77', contents)
  const restored = fileLanKeys(lost, '77', 'home', systemClock)
  expect([(await restored.nextAgeKey()).identity, (await restored.pendingDeployKey())?.publicKey]).toEqual(next)
})
