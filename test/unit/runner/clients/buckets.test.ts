import { createHash } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { s3Buckets } from '../../../../runner/clients/buckets.ts'
import { authorizationOf } from './sigv4.ts'

/** https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-header-based-auth.html, "Examples: Signature calculations". */
const KEY = {
  accessKey: 'AKIAIOSFODNN7EXAMPLE',
  secretKey: 'wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY',
  region: 'us-east-1',
}
const at = '20130524T000000Z'
const host = 'examplebucket.s3.amazonaws.com'
const sha256Of = (text: string) => createHash('sha256').update(text).digest('hex')

test.each([
  ['GET', '/test.txt', { range: 'bytes=0-9' }, '', 'f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41'],
  [
    'PUT',
    '/test%24file.text',
    { date: 'Fri, 24 May 2013 00:00:00 GMT', 'x-amz-storage-class': 'REDUCED_REDUNDANCY' },
    'Welcome to Amazon S3.',
    '98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd',
  ],
])('the test store signs %s %s as in the AWS example', (method, path, more, content, signature) => {
  const sha256 = sha256Of(content)
  const headers = { host, 'x-amz-content-sha256': sha256, 'x-amz-date': at, ...more }
  const authorization = authorizationOf({ method, url: new URL(`https://${host}${path}`), headers, sha256 }, KEY)
  expect(authorization).toMatch(
    /^AWS4-HMAC-SHA256 Credential=AKIAIOSFODNN7EXAMPLE\/20130524\/us-east-1\/s3\/aws4_request, /,
  )
  expect(authorization.split('Signature=')[1]).toBe(signature)
  expect(authorization).not.toContain(KEY.secretKey)
})

test.each([
  [200, undefined],
  [503, expect.objectContaining({ code: 'bucket.refused', what: expect.stringContaining('503 SlowDown') })],
])('reads only the start of an endless %i response', async (status, problem) => {
  const folder = mkdtempSync(join(tmpdir(), 'slipway-bucket-'))
  const server = createServer((asked, answer) => {
    asked.resume()
    asked.on('end', () => {
      answer.writeHead(status)
      answer.write('<Error><Code>SlowDown</Code>')
      const more = (): void => {
        while (!answer.destroyed && answer.write('x'.repeat(4096)));
      }
      answer.on('drain', more)
      more()
    })
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  try {
    const path = join(folder, 'a')
    writeFileSync(path, 'sealed')
    const { port } = server.address() as AddressInfo
    const dial = async (): Promise<ReturnType<typeof connect>> => connect(port, '127.0.0.1')
    const key = { accessKey: KEY.accessKey, secretKey: KEY.secretKey, region: KEY.region }
    const put = s3Buckets(dial, { now: () => 0 }, ['http://store.example/bucket']).put(
      new URL('http://store.example/bucket/a'),
      { path, bytes: 6, sha256: sha256Of('sealed') },
      key,
    )
    expect(await put.catch((error: unknown) => error)).toEqual(problem)
  } finally {
    server.closeAllConnections()
    await new Promise((resolve) => server.close(resolve))
    rmSync(folder, { recursive: true })
  }
})

test.each([
  'https://store.example/bucket/a',
  'http://store.example/bucket2/a',
  'http://store.example/bucket/../other/a',
  'http://store.example:9000/bucket/a',
  'http://store.example@elsewhere.example/bucket/a',
])('rejects %s, which is outside the allowed bucket, without connecting', async (object) => {
  let dialled = false
  const dial = async (): Promise<never> => {
    dialled = true
    throw new Error('dialled')
  }
  const put = s3Buckets(dial, { now: () => 0 }, ['http://store.example/bucket/']).put(
    new URL(object),
    { path: '/dev/null', bytes: 0, sha256: sha256Of('') },
    { accessKey: KEY.accessKey, secretKey: KEY.secretKey, region: KEY.region },
  )
  await expect(put).rejects.toMatchObject({ code: 'bucket.denied' })
  expect(dialled).toBe(false)
})
