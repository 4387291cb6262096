import { createHash, createHmac } from 'node:crypto'
import type { BucketKey } from '../../../../runner/clients/buckets.ts'

interface Signed {
  readonly method: string
  readonly url: URL
  /** Lower-case names; all of them are signed. */
  readonly headers: Readonly<Record<string, string>>
  /** Hash of the body. */
  readonly sha256: string
}

/**
 * The AWS Signature Version 4 header that a test store expects, computed independently of aws4fetch.
 * @see https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-header-based-auth.html
 */
export function authorizationOf({ method, url, headers, sha256 }: Signed, key: BucketKey): string {
  const at = headers['x-amz-date'] ?? ''
  const day = at.slice(0, 8)
  const names = Object.keys(headers).toSorted()
  const request = [
    method,
    url.pathname,
    url.searchParams.size === 0 ? '' : url.search.slice(1),
    ...names.map((name) => `${name}:${headers[name]?.trim()}`),
    '',
    names.join(';'),
    sha256,
  ].join('\n')
  const scope = `${day}/${key.region}/s3/aws4_request`
  const text = ['AWS4-HMAC-SHA256', at, scope, createHash('sha256').update(request).digest('hex')].join('\n')
  const hmac = (secret: string | Buffer, part: string): Buffer => createHmac('sha256', secret).update(part).digest()
  const signing = [day, key.region, 's3', 'aws4_request'].reduce<string | Buffer>(hmac, `AWS4${key.secretKey}`)
  const signature = createHmac('sha256', signing).update(text).digest('hex')
  return `AWS4-HMAC-SHA256 Credential=${key.accessKey}/${scope}, SignedHeaders=${names.join(';')}, Signature=${signature}`
}
