import type { Readable, Writable } from 'node:stream'

const DEFAULT_SIZE = { rows: 24, columns: 80 }

/** The standard streams, handed to a program on another machine until they are disposed. */
export interface Attachment extends Disposable {
  readonly input: Readable
  readonly output: Writable
  readonly errors: Writable
  readonly screen?:
    | {
        readonly type: string
        size(): { readonly rows: number; readonly columns: number }
        onResize(listener: () => void): void
      }
    | undefined
}

/** @param withScreen - The program gets a terminal: keys such as Ctrl-C go to it, and it does the echoing. */
export function attachProcess(withScreen: boolean): Attachment {
  const { stdin, stdout, stderr, env } = process
  const isRaw = withScreen && stdin.isTTY
  const listeners: (() => void)[] = []
  if (isRaw) stdin.setRawMode(true)
  return {
    input: stdin,
    output: stdout,
    errors: stderr,
    screen: withScreen
      ? {
          type: env['TERM'] ?? 'dumb',
          size: () => (stdout.isTTY ? { rows: stdout.rows, columns: stdout.columns } : DEFAULT_SIZE),
          onResize(listener) {
            listeners.push(listener)
            stdout.on('resize', listener)
          },
        }
      : undefined,
    [Symbol.dispose]() {
      for (const listener of listeners) stdout.off('resize', listener)
      if (isRaw) stdin.setRawMode(false)
      // An open standard input would keep the process alive.
      stdin.destroy()
    },
  }
}
