import { createSocket } from 'node:dgram'

const PORT = 53
/** Header flags: response, recursion desired, recursion available. */
const ANSWER = 0x8180
const NAME_ERROR = 3
const TYPE_A = 1
const CLASS_IN = 1
/** Short, because machine names are reused. */
const TTL_SECONDS = 5

export interface NameServer extends AsyncDisposable {
  /** IPv4 address by name, e.g. `n-1.lab`. Can be changed at any time. */
  readonly names: Map<string, string>
}

/**
 * A DNS server that resolves the lab's machines and immediately rejects all other names. Without it, every unknown name
 * takes seconds to time out and CoreDNS does not start.
 */
export async function openNameServer(address: string): Promise<NameServer> {
  const names = new Map<string, string>()
  const socket = createSocket('udp4')
  socket.on('message', (query, from) => {
    const answer = dnsResponse(query, names)
    if (answer !== undefined) socket.send(answer, from.port, from.address)
  })
  await new Promise<void>((resolve, reject) => socket.once('error', reject).bind(PORT, address, resolve))
  // Ignore errors from clients that are gone before the response is sent.
  socket.removeAllListeners('error').on('error', () => undefined)
  return {
    names,
    [Symbol.asyncDispose]: () => new Promise((resolve) => socket.close(() => resolve())),
  }
}

/**
 * Builds the response to a single-question query; `undefined` for any other packet. @see
 * https://www.rfc-editor.org/rfc/rfc1035 section 4
 */
export function dnsResponse(query: Buffer, names: ReadonlyMap<string, string>): Buffer | undefined {
  if (query.length < 12 || (query.readUInt16BE(2) & 0x8000) !== 0 || query.readUInt16BE(4) !== 1) return undefined
  const labels: string[] = []
  let at = 12
  for (;;) {
    const length = query[at]
    if (length === undefined || length > 63 || at + length >= query.length) return undefined
    at += 1
    if (length === 0) break
    labels.push(query.toString('latin1', at, at + length))
    at += length
  }
  if (at + 4 > query.length) return undefined
  const question = query.subarray(12, at + 4)
  const address = names.get(labels.join('.').toLowerCase())
  const wanted = address !== undefined && query.readUInt16BE(at) === TYPE_A
  const header = Buffer.from(query.subarray(0, 12))
  header.writeUInt16BE(ANSWER | (address === undefined ? NAME_ERROR : 0), 2)
  header.writeUInt16BE(wanted ? 1 : 0, 6)
  header.writeUInt32BE(0, 8)
  if (!wanted) return Buffer.concat([header, question])
  const record = Buffer.alloc(12)
  record.writeUInt16BE(0xc00c, 0) // pointer to the name in the question
  record.writeUInt16BE(TYPE_A, 2)
  record.writeUInt16BE(CLASS_IN, 4)
  record.writeUInt32BE(TTL_SECONDS, 6)
  record.writeUInt16BE(4, 10)
  return Buffer.concat([header, question, record, Buffer.from(address.split('.').map(Number))])
}
