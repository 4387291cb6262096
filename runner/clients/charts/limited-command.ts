import { type CommandResult, runCommand } from '../run-command.ts'
import { RenderError } from './render-error.ts'

/**
 * Address space, because `--data` does not count what Go maps. helm reserves about 1.2 GiB that it never touches, which
 * leaves 800 MiB. The largest charts need 120 MiB.
 */
const MEMORY_BYTES = 2048 * 1024 * 1024
/** The largest charts render in a few seconds on a Raspberry Pi. */
const TIMEOUT_MS = 60_000
/** How prlimit exits if it cannot start the command. */
const NOT_STARTED = [126, 127]

export interface Limits {
  readonly signal?: AbortSignal | undefined
  /** For one command. */
  readonly timeoutMs?: number | undefined
  /** A user started it in a working copy, so a machine without `prlimit` renders without a memory limit. */
  readonly isTrusted?: boolean | undefined
}

export interface Command {
  readonly binary: string
  readonly args: readonly string[]
  readonly env: Readonly<Record<string, string>>
  readonly cwd: string
  readonly input?: string
}

/**
 * Runs a command on untrusted input, with limits on time, memory and output.
 * @returns `undefined` if the command is not installed.
 */
export async function runLimited(
  { binary, args, ...command }: Command,
  limits: Limits,
): Promise<CommandResult | undefined> {
  const { timeoutMs = TIMEOUT_MS } = limits
  const timeout = AbortSignal.timeout(timeoutMs)
  const signal = limits.signal === undefined ? timeout : AbortSignal.any([limits.signal, timeout])
  const run = (program: string, words: readonly string[]): Promise<CommandResult | undefined> =>
    runCommand(program, words, { ...command, signal, timeoutMs: 2 * timeoutMs }).catch((error: unknown) => {
      limits.signal?.throwIfAborted()
      if (timeout.aborted) throw new RenderError('timeout')
      if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return undefined
      throw error
    })
  // The limit on CPU time ends the command even if the runner is killed first.
  const options = [`--as=${MEMORY_BYTES}`, `--cpu=${Math.ceil((4 * timeoutMs) / 1000)}`, '--core=0']
  const result = await run('prlimit', [...options, '--', binary, ...args])
  if (result !== undefined) return NOT_STARTED.includes(result.exit) ? undefined : result
  if (limits.isTrusted !== true) throw new RenderError('prlimit-missing')
  return run(binary, args)
}
