import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { expect, onTestFinished, test } from 'vitest'
import { tryCopyBackups } from '../../../../runner/backup/copy-backups.ts'
import type { Lan } from '../../../../runner/lan/lan.ts'
import { fileBackups } from '../../../../runner/state/backup-directory.ts'
import { fileKeystore } from '../../../../runner/state/keystore.ts'
import { backupFindings } from '../../../../runner/workflows/diagnose/backup-copies.ts'

const BUCKET = { endpoint: 'https://s3.example.org', bucket: 'home-etcd', secret: 'etcd-s3' }

async function runnerWithBackup() {
  const root = mkdtempSync(join(tmpdir(), 'slipway-copies-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const [state, share] = [join(root, 'state'), join(root, 'nas/slipway')]
  const backups = fileBackups(fileKeystore(state), 'local', 'home')
  const metadata = { cluster: 'home', reason: 'by hand', node: 'cp-1', kubernetesVersion: '1.36.3', recipients: [] }
  const record = await backups.write(
    { ...metadata, takenAt: '2026-01-01T00:00:00.000Z', revision: 1, snapshotBytes: 9 },
    Readable.from([Buffer.from('encrypted')]),
  )
  const lan = (backupCopies: string | undefined, etcd = {}) =>
    ({
      spec: { name: 'home', backup: { etcd } },
      clock: { now: () => Date.parse('2026-01-02') },
      backups,
      backupCopies,
    }) as unknown as Lan
  const copy = async (): Promise<readonly string[]> => {
    const warnings: string[] = []
    await tryCopyBackups(lan(share), (text) => warnings.push(text), new AbortController().signal, 60_000)
    return warnings
  }
  return { state, share, backups, record, lan, copy }
}

test('reports a share that is not mounted, and does not create it', async () => {
  const { share, copy } = await runnerWithBackup()
  expect(await copy()).toEqual([expect.stringContaining('ENOENT')])
  expect(existsSync(share)).toBe(false)
})

test('replaces a truncated copy and deletes no other file', async () => {
  const { share, record, copy } = await runnerWithBackup()
  mkdirSync(join(share, 'home'), { recursive: true })
  for (const name of ['home-1999.tar.age', record.file]) writeFileSync(join(share, 'home', name), 'enc')
  expect(await copy()).toEqual([])
  expect(readFileSync(join(share, 'home', record.file), 'utf8')).toBe('encrypted')
  expect(readdirSync(join(share, 'home'))).toEqual(['home-1999.tar.age', record.file])
})

test('doctor warns until the newest backup is on another file system or in the bucket', async () => {
  const { state, share, backups, record, lan, copy } = await runnerWithBackup()
  const warning = (text: string) => [{ state: 'warning', what: expect.stringContaining(text) }]
  expect(await backupFindings(lan(undefined), state)).toMatchObject(warning('only copy'))
  expect(await backupFindings(lan(share), state)).toMatchObject(warning('not a directory'))
  mkdirSync(share, { recursive: true })
  expect(await backupFindings(lan(share), state)).toMatchObject(warning('missing from'))
  await copy()
  expect(await backupFindings(lan(share), state)).toMatchObject(warning('same file system'))
  // /dev is never on the file system of temporary files.
  expect(await backupFindings(lan(share), '/dev')).toMatchObject([{ state: 'fine' }])

  expect(await backupFindings(lan(undefined, { s3: BUCKET }), state)).toMatchObject(warning('not uploaded'))
  backups.markCopied(record, 'https://s3.example.org/home-etcd')
  expect(await backupFindings(lan(undefined, { s3: BUCKET }), state)).toMatchObject([{ state: 'fine' }])
})
