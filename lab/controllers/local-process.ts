import { spawn } from 'node:child_process'
import { closeSync, openSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { GOGC } from '../go-environment.ts'

/** Grace period before a process is killed. */
const STOP_MS = 5_000
const TOLD_LINES = 15

/** A background process. It is stopped on disposal and dies with its parent. */
export interface LocalProcess extends AsyncDisposable {
  readonly name: string
  /** The exit code: `undefined` while running, 1 if killed by a signal. */
  readonly exit: () => number | undefined
  /** Resolves when the process exits. */
  readonly ended: Promise<number>
  /** The tail of its output. */
  logs(): string
}

/** @param folder - Directory for `NAME.log`. */
export function startProcess(
  name: string,
  command: readonly string[],
  options: {
    readonly folder: string
    readonly env?: Readonly<Record<string, string>>
    /** Kill the process without a grace period. */
    readonly killed?: boolean
  },
): LocalProcess {
  const log = join(options.folder, `${name}.log`)
  const file = openSync(log, 'a', 0o600)
  const child = spawn('setpriv', ['--pdeathsig', 'KILL', ...command], {
    stdio: ['ignore', file, file],
    env: { PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin', LC_ALL: 'C', GOGC, ...options.env },
  })
  closeSync(file)
  let exit: number | undefined
  const ended = new Promise<number>((resolve) => {
    const end = (code: number): void => {
      exit = code
      resolve(code)
    }
    child.once('exit', (code) => end(code ?? 1))
    child.once('error', () => end(127))
  })
  return {
    name,
    exit: () => exit,
    ended,
    logs: () => readFileSync(log, 'utf8').trimEnd().split('\n').slice(-TOLD_LINES).join('\n'),
    async [Symbol.asyncDispose]() {
      if (exit !== undefined) return
      child.kill(options.killed === true ? 'SIGKILL' : 'SIGTERM')
      const timer = setTimeout(() => child.kill('SIGKILL'), STOP_MS)
      await ended
      clearTimeout(timer)
    },
  }
}
