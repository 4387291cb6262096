import { spawn } from 'node:child_process'
import { redact } from '../../src/secrets/redact.ts'

/** Cilium with its definitions is about 1 MB, the file list of a large repository 10 MB. */
const MAX_OUTPUT_BYTES = 32 * 1024 * 1024
/** Of what it says on its standard error the end is kept, where the cause is. */
const WORDS_CHARACTERS = 2_000

export interface CommandOptions {
  readonly env: Readonly<Record<string, string>>
  readonly cwd?: string
  /** What it finds on its standard input. */
  readonly input?: string
  readonly timeoutMs: number
  readonly signal?: AbortSignal
}

/** A program that has ended. */
export interface CommandResult {
  /** -1 for one that was killed: for its time, or for more than 32 MiB of output. */
  readonly exit: number
  readonly output: Buffer
  /** What it said of its failure, or how it ended; without secrets. */
  readonly words: string
}

/**
 * Runs a program of this machine to its end.
 * @throws Error of the system when it cannot be started, AbortError for `signal`.
 */
export function runCommand(program: string, args: readonly string[], options: CommandOptions): Promise<CommandResult> {
  const { input = '', timeoutMs, ...given } = options
  return new Promise((resolve, reject) => {
    // In a process group of its own: what it has started, as git does ssh, holds its output open and has to end with it.
    const child = spawn(program, args, { ...given, stdio: 'pipe', killSignal: 'SIGKILL', detached: true })
    const kill = (): void => {
      try {
        if (child.pid !== undefined) process.kill(-child.pid, 'SIGKILL')
      } catch {
        // All of it has ended.
      }
    }
    const timer = setTimeout(kill, timeoutMs)
    given.signal?.addEventListener('abort', kill)
    // What ends before it has read everything says why in its status.
    child.stdin.on('error', () => undefined).end(input)
    const output: Buffer[] = []
    let size = 0
    let words = ''
    child.stdout.on('data', (part: Buffer) => {
      size += part.length
      if (size > MAX_OUTPUT_BYTES) kill()
      else output.push(part)
    })
    child.stderr.on('data', (part: Buffer) => {
      words = (words + part.toString()).slice(-WORDS_CHARACTERS)
    })
    child.on('error', reject)
    child.on('close', (status) => {
      clearTimeout(timer)
      given.signal?.removeEventListener('abort', kill)
      const exit = size > MAX_OUTPUT_BYTES ? -1 : (status ?? -1)
      const how = `ended with ${status ?? 'a signal'}`
      resolve({ exit, output: Buffer.concat(output), words: redact(words.trim()) || how })
    })
  })
}
