import fs, { mkdtempSync, readdirSync, rmSync, symlinkSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { fileKeystore } from '../../../runner/state/keystore.ts'
import { emergencyStop } from '../../../runner/state/emergency-stop.ts'
import { clustersInMaintenance, isInMaintenance } from '../../../runner/state/maintenance.ts'
import { fileBackups } from '../../../runner/state/backup-directory.ts'
import { hasCredentials } from '../../../runner/state/stored-clusters.ts'

const { writeSync } = fs
/** The free space on the disk, in bytes. */
let free: number
let folder: string
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'slipway-keystore-'))
  free = Number.POSITIVE_INFINITY
  // One call writes a block and no more, as on a disk that is nearly full.
  fs.writeSync = (fd: number, content: string | NodeJS.ArrayBufferView, at?: unknown): number => {
    if (free <= 0) throw new Error('ENOSPC: no space left on device, write')
    const from = typeof at === 'number' ? at : 0
    const part = Buffer.from(content as Uint8Array).subarray(from, from + Math.min(4096, free))
    free -= part.length
    return writeSync(fd, part)
  }
  syncBuiltinESMExports()
})
afterEach(() => {
  fs.writeSync = writeSync
  syncBuiltinESMExports()
  rmSync(folder, { recursive: true, force: true })
})

const LONG = `${'ü'.repeat(5_000)}end\n`

test('writes a whole file despite short writes', async () => {
  const keys = fileKeystore(folder)
  keys.write('kubeconfig', LONG)
  expect(keys.read('kubeconfig')).toBe(LONG)
  expect(await keys.readOrCreate('other', async () => LONG)).toBe(LONG)
})

test('keeps the previous file and leaves no temporary file on a full disk', async () => {
  const keys = fileKeystore(folder)
  keys.write('kubeconfig', 'before')
  free = 6_000
  expect(() => keys.write('kubeconfig', LONG)).toThrow('ENOSPC')
  await expect(keys.readOrCreate('other', async () => LONG)).rejects.toThrow('ENOSPC')
  expect(keys.read('kubeconfig')).toBe('before')
  expect(readdirSync(folder)).toEqual(['format', 'kubeconfig'])
})

test('does not report a file as missing if its directory cannot be read', () => {
  const keys = fileKeystore(folder)
  expect(keys.read('clusters/kubeconfig')).toBeUndefined()
  // Permissions would not stop root.
  symlinkSync('clusters', join(folder, 'clusters'))
  expect(() => keys.read('clusters/kubeconfig')).toThrow('ELOOP')
  expect(() => hasCredentials(keys, 'lab', 'home')).toThrow('ELOOP')
  expect(() => fileBackups(keys, 'lab', 'home').list()).toThrow('ELOOP')
})

test('takes a stop file or a pause that cannot be looked up for present', () => {
  const keys = fileKeystore(folder)
  for (const name of ['stop', 'maintenance']) symlinkSync(name, join(folder, name))
  expect(emergencyStop(keys)?.code).toBe('runner.emergency-stop')
  expect(isInMaintenance(keys, 'home')).toBe(true)
  expect(() => clustersInMaintenance(keys)).toThrow('ELOOP')
})
