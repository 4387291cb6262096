import { StandardOutput } from './standard-output.ts'

/** Longest text that is read from standard input; tokens have a hundred characters. */
const MAX_INPUT_CHARACTERS = 64 * 1024

/** Longest file that is read from standard input: as much as a sealed file may have. */
const MAX_INPUT_BYTES = 8 * 1024 * 1024 + 1

/**
 * A terminal or systemd signals the whole process group, and the launcher or npx forwards its own copy as well. Signals
 * this close to the first are the same request, and must not cut off a running step.
 */
const DUPLICATE_SIGNAL_MS = 1_000

/** Where a command runs: what it may write to, ask and look at. Tests give their own. */
export interface Terminal {
  readonly out: (text: string) => void
  /** Content of a file, on standard output as it is. */
  readonly outBytes: (content: Uint8Array) => void
  readonly err: (text: string) => void
  /** A person sits in front of it: lines may be redrawn and questions asked. */
  readonly interactive: boolean
  readonly colour: boolean
  readonly columns: number
  readonly folder: string
  readonly environment: Readonly<Record<string, string | undefined>>
  /** Everything on standard input, at most 64 KiB. */
  input(): Promise<string>
  /** Standard input as it is, at most 8 MiB and one byte, so that a reader sees that it was longer. */
  inputBytes(): Promise<Uint8Array>
  ask(question: string): Promise<string>
  /** Asks without showing what is typed. */
  askSecret(question: string): Promise<string>
  /** Aborted at the first Ctrl-C or SIGTERM. */
  readonly interrupted: AbortSignal
}

/** Exit status of a process that was interrupted, by convention. */
export const INTERRUPTED = 130

/**
 * The process's own terminal. Only a command that looks at `interrupted` changes what Ctrl-C does: for it, the first one
 * asks to stop and the second one ends the process.
 */
export function processTerminal(): Terminal {
  const { env } = process
  const output = new StandardOutput()
  let interrupt: AbortController | undefined
  const interrupting = (): AbortController => {
    if (interrupt !== undefined) return interrupt
    const controller = new AbortController()
    let firstSignalAt: number | undefined
    for (const signal of ['SIGINT', 'SIGTERM'] as const)
      process.on(signal, () => {
        firstSignalAt ??= performance.now()
        if (controller.signal.aborted && performance.now() - firstSignalAt > DUPLICATE_SIGNAL_MS)
          process.exit(INTERRUPTED)
        controller.abort()
      })
    interrupt = controller
    return controller
  }
  return {
    out: (text) => output.write(text),
    outBytes: (content) => output.write(content),
    err: (text) => void process.stderr.write(text),
    get interactive() {
      return process.stdout.isTTY && process.stdin.isTTY && env['TERM'] !== 'dumb'
    },
    get colour() {
      return process.stdout.isTTY && (env['NO_COLOR'] ?? '') === '' && env['TERM'] !== 'dumb'
    },
    get columns() {
      return process.stdout.columns ?? 120
    },
    folder: process.cwd(),
    environment: env,
    async input() {
      let text = ''
      for await (const part of process.stdin.setEncoding('utf8')) {
        text += String(part)
        if (text.length > MAX_INPUT_CHARACTERS) break
      }
      return text.slice(0, MAX_INPUT_CHARACTERS)
    },
    async inputBytes() {
      const parts: Buffer[] = []
      let length = 0
      for await (const part of process.stdin as AsyncIterable<Buffer>) {
        parts.push(part)
        length += part.length
        if (length >= MAX_INPUT_BYTES) break
      }
      return Buffer.concat(parts).subarray(0, MAX_INPUT_BYTES)
    },
    async askSecret(question) {
      output.write(question)
      // The reader echoes what is typed to where it writes, so it writes nowhere.
      const [{ createInterface }, { Writable }] = [await import('node:readline/promises'), await import('node:stream')]
      const lines = createInterface({
        input: process.stdin,
        output: new Writable({ write: (_, __, done) => done() }),
        terminal: true,
      })
      lines.once('SIGINT', () => interrupting().abort())
      try {
        return await lines.question('', { signal: interrupting().signal })
      } catch {
        return ''
      } finally {
        lines.close()
        output.write('\n')
      }
    },
    async ask(question) {
      const { createInterface } = await import('node:readline/promises')
      const lines = createInterface({ input: process.stdin, output: process.stdout })
      // While it reads a line, the terminal hands Ctrl-C to the reader instead of sending a signal.
      lines.once('SIGINT', () => interrupting().abort())
      try {
        return await lines.question(question, { signal: interrupting().signal })
      } catch {
        return ''
      } finally {
        lines.close()
      }
    },
    get interrupted() {
      return interrupting().signal
    },
  }
}
