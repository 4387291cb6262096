import { createHash } from 'node:crypto'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { backupCluster } from '../../../../runner/backup/backup-cluster.ts'
import { copyBackups, tryCopyBackups } from '../../../../runner/backup/copy-backups.ts'
import type { BackupRecord } from '../../../../runner/state/backup-record.ts'
import { gatherFacts } from '../../../../runner/facts/gather.ts'
import type { Lan } from '../../../../runner/lan/lan.ts'
import { newAgeKey } from '../../../../src/secrets/age.ts'
import { simulatedSite, CP_1, type Site, withoutRepository } from '../simulated-site.ts'
import { authorizationOf } from '../clients/sigv4.ts'

const ADDRESS = '10.4.0.9'
const KEY = { accessKey: 'AKIAHOME', secretKey: 'CANARY-of-the-bucket', region: 'home-1' }
const WITHIN_MS = 120_000

let site: Site
let server: Server
/** The uploaded objects, by path. */
const objects = new Map<string, Buffer>()
let refusing: string | undefined
const reported: string[] = []
const tell = (text: string): void => void reported.push(text)
const never = new AbortController().signal

beforeAll(async () => {
  server = createServer((asked, answer) => {
    const parts: Buffer[] = []
    asked.on('data', (part: Buffer) => parts.push(part))
    asked.on('end', () => {
      const content = Buffer.concat(parts)
      const sha256 = createHash('sha256').update(content).digest('hex')
      const headers = {
        host: String(asked.headers.host),
        'x-amz-content-sha256': String(asked.headers['x-amz-content-sha256']),
        'x-amz-date': String(asked.headers['x-amz-date']),
      }
      const url = new URL(`http://${ADDRESS}:9000${asked.url}`)
      const wanted = authorizationOf({ method: String(asked.method), url, headers, sha256 }, KEY)
      // Like a bucket with Object Lock: https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutObject.html (Content-MD5)
      const md5 = createHash('md5').update(content).digest('base64')
      const wrong = asked.headers['content-md5'] === md5 ? undefined : 'InvalidRequest'
      const code = refusing ?? (asked.headers.authorization === wanted ? wrong : 'SignatureDoesNotMatch')
      if (code === undefined) objects.set(url.pathname, content)
      answer.writeHead(code === undefined ? 200 : 403)
      answer.end(code === undefined ? '' : `<?xml version="1.0"?><Error><Code>${code}</Code></Error>`)
    })
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const { recipient } = await newAgeKey()
  site = await simulatedSite({
    machines: [CP_1],
    more: `backup: { etcd: { recipients: [${recipient}], s3: { endpoint: 'http://${ADDRESS}:9000/', bucket: home-etcd, secret: etcd-s3 } } }`,
  })
  site.world.lan.register(ADDRESS, 9000, (server.address() as AddressInfo).port)
  const { outcome } = await site.run(site.firstPlan(), withoutRepository)
  if (outcome.outcome !== 'succeeded') throw new Error(JSON.stringify(outcome))
})
afterAll(async () => {
  await site?.[Symbol.asyncDispose]()
  await new Promise((resolve) => server.close(resolve))
})

test("copies nothing without the bucket's Secret, and keeps the backup on the runner", async () => {
  const record = await backupCluster(site.lan, 'by hand')
  await expect(copyBackups(site.lan, tell)).rejects.toMatchObject({
    code: 'backup.no-bucket-key',
    remedy: expect.stringContaining('slipway secrets new home etcd-s3 --namespace kube-system --ask'),
  })
  expect(site.lan.backups.list()).toEqual([record])
  expect(objects.size).toBe(0)
})

test("reports the bucket's error code, and never the key", async () => {
  await (
    await site.lan.kube()
  ).apply([
    {
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: { name: 'etcd-s3', namespace: 'kube-system' },
      stringData: {
        'etcd-s3-access-key': KEY.accessKey,
        'etcd-s3-secret-key': KEY.secretKey,
        'etcd-s3-region': KEY.region,
      },
    },
  ])
  refusing = 'AccessDenied'
  const error: unknown = await copyBackups(site.lan, tell).catch((caught: unknown) => caught)
  refusing = undefined
  expect(error).toMatchObject({ code: 'bucket.refused', what: expect.stringContaining('403 AccessDenied') })
  expect(JSON.stringify(error)).not.toContain('CANARY')
})

test('uploads a missed backup with the next one, unchanged and only once', async () => {
  const second = await backupCluster(site.lan, 'again')
  const copied = await copyBackups(site.lan, tell)
  expect(copied.map(({ reason }) => reason)).toEqual(['again', 'by hand'])
  const stored = objects.get(`/home-etcd/home/${second.file}`)
  expect(createHash('sha256').update(stored!).digest('hex')).toBe(second.sha256)
  expect((await gatherFacts(site.spec, site.lan)).backup?.copied).toBe(second.takenAt)
  expect(objects.size).toBe(2)
  objects.clear()
  expect(await copyBackups(site.lan, tell)).toEqual([])
  expect(objects.size).toBe(0)
})

test('reports an unreachable store', async () => {
  site.world.lan.unregister(ADDRESS, 9000)
  await backupCluster(site.lan, 'a third time')
  await expect(copyBackups(site.lan, tell)).rejects.toMatchObject({ retry: expect.stringMatching(/now|later/) })
  expect(site.lan.backups.list()).toHaveLength(3)
  reported.length = 0
  expect(await tryCopyBackups(site.lan, tell, never, WITHIN_MS)).toEqual([])
  expect(reported).toEqual([expect.stringMatching(/^stored on the runner; the copy is retried with the next backup: /)])
})

/** The same cluster with different backups and a different store. */
function withBackups(records: readonly Partial<BackupRecord>[], put: Lan['buckets']['put']): Lan {
  const [whole] = site.lan.backups.list()
  const list = records.map((record) => ({ ...whole!, ...record }))
  return { ...site.lan, backups: { ...site.lan.backups, list: () => list, markCopied: () => {} }, buckets: { put } }
}

test('skips a backup that is too large, and reports it if it is the newest', async () => {
  const { file } = site.lan.backups.list()[0]!
  const given: string[] = []
  const put = async (object: URL): Promise<void> => void given.push(object.pathname)
  const large = 6 * 2 ** 30
  const older = withBackups([{ file }, { file: 'huge.tar.age', bytes: large }, { file, reason: 'older' }], put)
  reported.length = 0
  expect((await copyBackups(older, tell)).map(({ reason }) => reason)).toEqual(['a third time', 'older'])
  expect(given).toHaveLength(2)
  expect(reported).toEqual([])
  expect(await copyBackups(withBackups([{ file: 'huge.tar.age', bytes: large }, { file }], put), tell)).toHaveLength(1)
  expect(reported).toEqual([expect.stringContaining('huge.tar.age exceeds the 5 GiB limit')])
})

test('skips a backup that was pruned in the meantime', async () => {
  const { file } = site.lan.backups.list()[0]!
  const put = async (): Promise<void> => {}
  const copied = await copyBackups(withBackups([{ file: 'gone.tar.age' }, { file }], put), tell)
  expect(copied.map((record) => record.file)).toEqual([file])
})

test('times out on a store that never responds, and aborts when the runner stops', async () => {
  const put: Lan['buckets']['put'] = (_object, _file, _key, signal) =>
    new Promise((_resolve, reject) => signal?.addEventListener('abort', () => reject(signal.reason as Error)))
  reported.length = 0
  expect(await tryCopyBackups(withBackups([{}], put), tell, never, 1)).toEqual([])
  expect(reported).toEqual([expect.stringContaining('the upload took longer than')])
  const stop = new AbortController()
  const ended = tryCopyBackups(withBackups([{}], put), tell, stop.signal, WITHIN_MS)
  stop.abort(new Error('the runner ends'))
  await expect(ended).rejects.toThrow('the runner ends')
  expect(reported).toHaveLength(1)
})
