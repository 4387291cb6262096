import { execFile } from 'node:child_process'
import { promisify } from 'node:util'

/** Long enough to bootstrap Debian over a slow connection. */
const TIMEOUT_MS = 10 * 60_000
const MAX_OUTPUT_BYTES = 16 * 1024 * 1024

export interface CommandOptions {
  readonly folder?: string
  /** Added to this process's environment. */
  readonly environment?: Readonly<Record<string, string>>
  readonly timeoutMs?: number
}

/**
 * Runs a command to completion.
 * @returns Its standard output.
 * @throws Error with the last lines of output if it exits with a non-zero code.
 */
export function runCommand(name: string, ...parameters: readonly string[]): Promise<string> {
  return runCommandWith({}, name, ...parameters)
}

export async function runCommandWith(
  { folder, environment = {}, timeoutMs = TIMEOUT_MS }: CommandOptions,
  name: string,
  ...parameters: readonly string[]
): Promise<string> {
  try {
    const { stdout } = await promisify(execFile)(name, [...parameters], {
      ...(folder === undefined ? {} : { cwd: folder }),
      timeout: timeoutMs,
      maxBuffer: MAX_OUTPUT_BYTES,
      env: {
        ...process.env,
        LC_ALL: 'C',
        // Debian's admin commands and Go's default install location.
        PATH: `${process.env['PATH'] ?? ''}:/usr/sbin:/sbin:/usr/local/go/bin`,
        ...environment,
      },
    })
    return stdout
  } catch (error) {
    const { stderr = '' } = error as { readonly stderr?: string }
    const why = stderr.trim().split('\n').slice(-5).join('\n') || String(error)
    throw new Error(`${[name, ...parameters].join(' ').slice(0, 200)}: ${why}`, { cause: error })
  }
}
