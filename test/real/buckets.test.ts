import { createHash, randomBytes } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { AwsClient } from 'aws4fetch'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { openS3Server, type S3Key, type S3Server, seaweedfs } from '../../lab/components/seaweedfs.ts'
import { s3Buckets } from '../../runner/clients/buckets.ts'
import { systemClock } from '../../runner/clients/system-clock.ts'
import { ARTIFACT_CACHE, missingForCi } from './artifact-cache.ts'
import { skipWithout } from './prerequisites.ts'

const missing = missingForCi(seaweedfs)

/** Several of the server's chunks, and more than a socket buffers before a refusal arrives. */
const BYTES = 40 * 2 ** 20
const sha256Of = (content: Uint8Array): string => createHash('sha256').update(content).digest('hex')

describe('uploads to SeaweedFS', skipWithout(missing), () => {
  let s3: S3Server
  let folder: string
  let file: { path: string; bytes: number; sha256: string }

  beforeAll(async () => {
    s3 = await openS3Server(ARTIFACT_CACHE, '127.0.0.1', ['home-etcd'])
    folder = mkdtempSync(join(tmpdir(), 'slipway-buckets-'))
    const path = join(folder, 'backup')
    writeFileSync(path, randomBytes(BYTES))
    file = { path, bytes: BYTES, sha256: sha256Of(readFileSync(path)) }
  })
  afterAll(async () => {
    await s3?.[Symbol.asyncDispose]()
    if (folder !== undefined) rmSync(folder, { recursive: true })
  })

  const put = (name: string, key: S3Key): Promise<void> =>
    s3Buckets(async (host, port) => connect(port, host), systemClock, [`${s3.endpoint}/home-etcd`]).put(
      new URL(`${s3.endpoint}/home-etcd/${name}`),
      file,
      { ...key, region: 'us-east-1' },
    )
  const get = (name: string, { accessKey, secretKey }: S3Key): Promise<Response> =>
    new AwsClient({ accessKeyId: accessKey, secretAccessKey: secretKey, service: 's3' }).fetch(
      `${s3.endpoint}/home-etcd/${name}`,
    )

  test('a key that may only write uploads a backup whole', async () => {
    await put('home/a.tar.age', s3.writeOnly)
    expect((await get('home/a.tar.age', s3.writeOnly)).status).toBe(403)
    expect(sha256Of(await (await get('home/a.tar.age', s3.readWrite)).bytes())).toBe(file.sha256)
  })

  test.each([
    ['secretKey', 'SignatureDoesNotMatch'],
    ['accessKey', 'InvalidAccessKeyId'],
  ])("a wrong %s is reported with the server's reason", async (field, code) => {
    await expect(put('home/b.tar.age', { ...s3.writeOnly, [field]: 'wrong' })).rejects.toMatchObject({
      code: 'bucket.refused',
      what: expect.stringContaining(`403 ${code}`),
    })
    expect((await get('home/b.tar.age', s3.readWrite)).status).toBe(404)
  })
})
