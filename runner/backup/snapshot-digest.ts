import { createHash } from 'node:crypto'
import { Problem } from '../../src/core/model/problem.ts'

/** SHA-256. */
const DIGEST_BYTES = 32

/**
 * Passes a snapshot on and fails at its end when its last 32 bytes are not the SHA-256 of all before them: etcd's client
 * appends it, and a restore compares it too.
 * @throws Problem `backup.snapshot`
 * @see https://github.com/etcd-io/etcd/blob/v3.6.0/etcdutl/snapshot/v3_snapshot.go (`saveDB`)
 */
export async function* digestAtEnd(snapshot: AsyncIterable<Uint8Array>, machine: string): AsyncIterable<Uint8Array> {
  const hash = createHash('sha256')
  let last: Uint8Array = new Uint8Array()
  for await (const part of snapshot) {
    yield part
    // Parts may be shorter than the digest.
    const held = Buffer.concat([last, part])
    const until = Math.max(0, held.length - DIGEST_BYTES)
    hash.update(held.subarray(0, until))
    last = held.subarray(until)
  }
  if (last.length === DIGEST_BYTES && hash.digest().equals(last)) return
  throw new Problem({
    code: 'backup.snapshot',
    what: `the snapshot of etcd that ${machine} gave is not whole: its digest does not fit`,
    where: machine,
    remedy: `See that the disk of ${machine} is sound and has room, then take another one.`,
    retry: 'later',
  })
}
