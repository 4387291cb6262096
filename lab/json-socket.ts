import { connect } from 'node:net'

/** A connection that exchanges JSON lines over a Unix socket. */
export interface JsonSocket {
  /** @param lead - Bytes to send before the line, if the protocol needs them. */
  readonly send: (message: object, lead?: Buffer) => void
  /** Reads the next line. */
  readonly receive: () => Promise<Readonly<Record<string, unknown>>>
}

/** Larger than any expected response. */
const MAX_LINE_BYTES = 4 * 1024 * 1024

/**
 * Connects to a socket, runs `talk`, and disconnects.
 * @returns The result of `talk`; `undefined` if nothing is listening.
 * @throws {@link NoResponseError} if the peer disconnects or `withinMs` elapses.
 */
export async function withJsonSocket<T>(
  socketPath: string,
  withinMs: number,
  talk: (one: JsonSocket) => Promise<T>,
): Promise<T | undefined> {
  const socket = connect({ path: socketPath })
  let text = ''
  let over: Error | undefined
  let changed: () => void = () => undefined
  const end = (why: Error): void => {
    over ??= why
    changed()
  }
  socket.setEncoding('utf8')
  socket.on('data', (part: string) => {
    text += part
    if (text.length > MAX_LINE_BYTES) end(new Error(`${socketPath}: a line exceeds ${MAX_LINE_BYTES} bytes`))
    changed()
  })
  socket.once('error', end)
  socket.once('close', () => end(new NoResponseError(`${socketPath}: connection closed`)))
  const late = setTimeout(() => end(new NoResponseError(`${socketPath}: no response within ${withinMs} ms`)), withinMs)
  try {
    return await talk({
      send: (message, lead = Buffer.alloc(0)) =>
        void socket.write(Buffer.concat([lead, Buffer.from(`${JSON.stringify(message)}\n`)])),
      receive: async () => {
        for (;;) {
          const [line, ...rest] = text.split('\n')
          if (line !== undefined && rest.length > 0) {
            text = rest.join('\n')
            // The guest agent prefixes some responses with a byte that is not valid UTF-8.
            return JSON.parse(line.replace(/^\ufffd+/, '')) as Readonly<Record<string, unknown>>
          }
          if (over !== undefined) throw over
          await new Promise<void>((resolve) => (changed = resolve))
        }
      },
    })
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'ENOENT' || code === 'ECONNREFUSED') return undefined
    throw error
  } finally {
    clearTimeout(late)
    socket.destroy()
  }
}

/** The peer disconnected or did not respond in time. */
export class NoResponseError extends Error {}
