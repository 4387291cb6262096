import { createHash } from 'node:crypto'
import { LimitedMap } from '../../../src/core/base/limited-map.ts'
import { type Chart, sizeOf, unpackChart } from './archive.ts'
import type { ChartArchive } from './download.ts'

/** Both versions of the largest charts, and dozens of ordinary ones. */
const CACHE_BYTES = 32 * 1024 * 1024

/**
 * Unpacked charts by the SHA-256 of their archive, so an entry is never outdated and one pull request cannot change what
 * another sees. It is in memory, and apart from the checksums that runs trust.
 */
export type ChartCache = LimitedMap<Chart>

export const chartCache = (): ChartCache => new LimitedMap(CACHE_BYTES)

export const sha256 = (bytes: Buffer): string => createHash('sha256').update(bytes).digest('hex')

export async function cachedChart(cache: ChartCache, { digest, download }: ChartArchive): Promise<Chart> {
  const cached = cache.get(digest)
  if (cached !== undefined) return cached
  const archive = await download()
  const chart = await unpackChart(archive)
  cache.set(sha256(archive), chart, sizeOf(chart))
  return chart
}
