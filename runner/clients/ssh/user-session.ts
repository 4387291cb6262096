import type { Readable, Writable } from 'node:stream'
import type { Client, ClientChannel, PseudoTtyOptions } from 'ssh2'

/** The user's end of a session. Disposing it gives the terminal back. */
export interface UserStreams extends Disposable {
  readonly input: Readable
  readonly output: Writable
  readonly errors: Writable
  /** Set if the host is to allocate a pseudo-terminal. */
  readonly screen?: Screen | undefined
}

interface Screen {
  /** The value of `TERM`. */
  readonly type: string
  size(): { readonly rows: number; readonly columns: number }
  onResize(listener: () => void): void
}

/**
 * Connects the user's streams to a command, or to the login shell.
 * @returns the exit status or the name of the signal that ended it, or `undefined` if the connection closed first.
 */
export function runUserSession(
  client: Client,
  command: string | undefined,
  { input, output, errors, screen }: UserStreams,
): Promise<number | string | undefined> {
  return new Promise((resolve, reject) => {
    // A short command's exit may arrive together with the confirmation that it started, so this must not be deferred.
    const started = (error: Error | undefined, channel: ClientChannel): void => {
      if (error !== undefined) return reject(error)
      let exit: number | string | undefined
      channel.on('exit', (code: number | null, signal?: string) => {
        exit = code ?? signal
      })
      // Writing fails if the command exits before it has read all its input.
      channel.on('error', () => undefined)
      const errorsRead = new Promise((ended) => channel.stderr.once('end', ended))
      channel.once('close', () => {
        input.unpipe(channel)
        void errorsRead.then(() => resolve(exit))
      })
      // A reader such as `head` has exited. A local command would get this signal.
      for (const stream of [output, errors]) stream.on('error', () => resolve('PIPE'))
      channel.pipe(output, { end: false })
      channel.stderr.pipe(errors, { end: false })
      input.pipe(channel)
      screen?.onResize(() => channel.setWindow(screen.size().rows, screen.size().columns, 0, 0))
    }
    const pty = screen === undefined ? false : ptyOf(screen)
    if (command === undefined) client.shell(pty, started)
    else client.exec(command, { pty }, started)
  })
}

function ptyOf(screen: Screen): PseudoTtyOptions {
  const { rows, columns } = screen.size()
  return { term: screen.type, rows, cols: columns }
}
