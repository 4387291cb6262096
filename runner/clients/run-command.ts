import { spawn } from 'node:child_process'
import { redact } from '../../src/secrets/redact.ts'

/** Cilium with its CRDs is about 1 MB, and the file list of a large repository 10 MB. */
const MAX_OUTPUT_BYTES = 32 * 1024 * 1024
/** Only the end of stderr is kept, because that is where the cause is. */
const MAX_STDERR_CHARACTERS = 2_000

export interface CommandOptions {
  readonly env: Readonly<Record<string, string>>
  readonly cwd?: string
  /** Text for standard input. */
  readonly input?: string
  readonly timeoutMs: number
  readonly signal?: AbortSignal
}

/** The result of a finished command. */
export interface CommandResult {
  /** -1 if the command was killed for exceeding its timeout or 32 MiB of output. */
  readonly exit: number
  readonly output: Buffer
  /** The redacted end of stderr, or else how the command ended. */
  readonly message: string
}

/**
 * Runs a local command and waits for it to exit.
 * @throws The system error if it cannot be started, or AbortError when `signal` is aborted.
 */
export function runCommand(binary: string, args: readonly string[], options: CommandOptions): Promise<CommandResult> {
  const { input = '', timeoutMs, ...spawnOptions } = options
  return new Promise((resolve, reject) => {
    // Use a separate process group. Child processes, such as git's ssh, hold the output open and must be killed too.
    const child = spawn(binary, args, { ...spawnOptions, stdio: 'pipe', killSignal: 'SIGKILL', detached: true })
    const kill = (): void => {
      try {
        if (child.pid !== undefined) process.kill(-child.pid, 'SIGKILL')
      } catch {
        // The process group has already exited.
      }
    }
    const timer = setTimeout(kill, timeoutMs)
    spawnOptions.signal?.addEventListener('abort', kill)
    // If the command exits before reading all its input, its exit status reports why.
    child.stdin.on('error', () => undefined).end(input)
    const output: Buffer[] = []
    let size = 0
    let stderr = ''
    child.stdout.on('data', (part: Buffer) => {
      size += part.length
      if (size > MAX_OUTPUT_BYTES) kill()
      else output.push(part)
    })
    child.stderr.on('data', (part: Buffer) => {
      stderr = (stderr + part.toString()).slice(-MAX_STDERR_CHARACTERS)
    })
    child.on('error', reject)
    child.on('close', (status) => {
      clearTimeout(timer)
      spawnOptions.signal?.removeEventListener('abort', kill)
      const exit = size > MAX_OUTPUT_BYTES ? -1 : (status ?? -1)
      const fallback = status === null ? 'killed by a signal' : `exited with status ${status}`
      resolve({ exit, output: Buffer.concat(output), message: redact(stderr.trim()) || fallback })
    })
  })
}
