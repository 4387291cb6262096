import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from 'pg'

const TIMEOUT_MS = 5_000
const WRITE_INTERVAL_MS = 500

/** A database as a client outside the cluster sees it. Each call opens a new connection. */
export interface DatabaseClient {
  append(password: string, value: number): Promise<void>
  read(password: string): Promise<readonly number[]>
}

/** Connects like `sslmode=verify-ca`: the server's certificate names its Services, but not its `host`. */
export async function connectPostgresql(host: string, ca: string, password: string, port = 5432): Promise<Client> {
  const client = new Client({
    host,
    port,
    user: 'app',
    database: 'app',
    password,
    ssl: { ca, checkServerIdentity: () => undefined },
    connectionTimeoutMillis: TIMEOUT_MS,
    query_timeout: TIMEOUT_MS,
  })
  // A lost connection also fails the next query.
  client.on('error', () => undefined)
  await client.connect()
  return client
}

export function postgresqlClient(host: string, ca: string, port?: number): DatabaseClient {
  const query = async (password: string, sql: string): Promise<readonly { readonly value: number }[]> => {
    const client = await connectPostgresql(host, ca, password, port)
    try {
      return (await client.query<{ value: number }>(sql)).rows
    } finally {
      await client.end()
    }
  }
  return {
    async append(password, value) {
      await query(password, `CREATE TABLE IF NOT EXISTS log (value int); INSERT INTO log VALUES (${value})`)
    },
    read: async (password) => (await query(password, 'SELECT value FROM log')).map(({ value }) => value),
  }
}

/** @see https://valkey.io/topics/protocol/#inline-commands */
export function valkeyClient(host: string): DatabaseClient {
  const send = async (password: string, command: string): Promise<readonly string[]> => {
    const socket = connect({ host, port: 6379, signal: AbortSignal.timeout(TIMEOUT_MS) })
    socket.write(`AUTH ${password}\r\n${command}\r\nQUIT\r\n`)
    const reply = await text(socket)
    // Until it has the route, Traefik answers on this port with an HTTP error.
    if (!/^\+OK\r\n[:*].*\r\n\+OK\r\n$/s.test(reply)) throw new Error(`unexpected reply: ${reply}`)
    return reply.split('\r\n')
  }
  return {
    async append(password, value) {
      await send(password, `RPUSH log ${value}`)
    },
    read: async (password) =>
      (await send(password, 'LRANGE log 0 -1')).filter((line) => /^\d+$/.test(line)).map(Number),
  }
}

export interface Writer extends AsyncDisposable {
  /** The writes that the server confirmed. */
  readonly acknowledged: readonly number[]
  /** The password of the last of them. */
  readonly password: string | undefined
  /** The longest time between two of them. */
  readonly longestGapSeconds: number
}

/** Shared by all writers, so that an earlier write cannot stand in for a lost one. */
let lastValue = 0

/** An application that keeps writing. After an error it reads its password again, as from a mounted Secret. */
export function startWriter(client: DatabaseClient, readPassword: () => Promise<string>): Writer {
  const state = { acknowledged: [] as number[], password: undefined as string | undefined, longestGapSeconds: 0 }
  const stop = new AbortController()
  const write = async (): Promise<void> => {
    let password: string | undefined
    let last = performance.now()
    while (!stop.signal.aborted) {
      const value = ++lastValue
      try {
        password ??= await readPassword()
        await client.append(password, value)
        state.acknowledged.push(value)
        state.password = password
        state.longestGapSeconds = Math.max(state.longestGapSeconds, (performance.now() - last) / 1_000)
        last = performance.now()
      } catch {
        password = undefined
      }
      await sleep(WRITE_INTERVAL_MS)
    }
  }
  const writing = write()
  return Object.assign(state, {
    async [Symbol.asyncDispose]() {
      stop.abort()
      await writing
    },
  })
}
