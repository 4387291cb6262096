import { type Attachment, attachProcess } from './attach.ts'
import { StandardOutput } from './standard-output.ts'

/** The longest text read from standard input. A token has about a hundred characters. */
const MAX_INPUT_CHARACTERS = 64 * 1024

/** The largest file read from standard input: one byte more than the limit for an encrypted file. */
const MAX_INPUT_BYTES = 8 * 1024 * 1024 + 1

/**
 * A terminal or systemd signals the whole process group, and the launcher or npx forwards its own copy as well. Signals
 * this close to the first are the same request, and must not cut off a running step.
 */
const DUPLICATE_SIGNAL_MS = 1_000

/** A command's input, output and environment. Tests supply their own. */
export interface Terminal {
  readonly out: (text: string) => void
  /** Writes raw bytes to standard output. */
  readonly outBytes: (content: Uint8Array) => void
  readonly err: (text: string) => void
  /** True on a TTY, where lines can be redrawn and the user can be prompted. */
  readonly interactive: boolean
  readonly colour: boolean
  readonly columns: number
  readonly cwd: string
  readonly environment: Readonly<Record<string, string | undefined>>
  /** Everything on standard input, at most 64 KiB. */
  input(): Promise<string>
  /** Reads raw standard input, at most 8 MiB plus one byte, so that the caller can detect oversized input. */
  inputBytes(): Promise<Uint8Array>
  ask(question: string): Promise<string>
  /** Prompts without echoing the input. */
  askSecret(question: string): Promise<string>
  /** Hands the standard streams to a program on another machine. Standard input cannot be read afterwards. */
  attach(withScreen: boolean): Attachment
  /** Aborted at the first Ctrl-C or SIGTERM. */
  readonly interrupted: AbortSignal
}

/** The conventional exit status of an interrupted process. */
export const INTERRUPTED = 130

/**
 * The process's own terminal. Ctrl-C keeps its default behaviour until a command reads `interrupted`. After that, the
 * first Ctrl-C requests a graceful stop and the second exits.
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
    cwd: process.cwd(),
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
      // Readline echoes input to its output stream, so give it one that discards everything.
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
      // While readline is active, Ctrl-C reaches it as an event instead of a signal.
      lines.once('SIGINT', () => interrupting().abort())
      try {
        return await lines.question(question, { signal: interrupting().signal })
      } catch {
        return ''
      } finally {
        lines.close()
      }
    },
    attach: attachProcess,
    get interrupted() {
      return interrupting().signal
    },
  }
}
