import { spawn, type ChildProcess } from 'node:child_process'
import { appendFileSync } from 'node:fs'
import { join } from 'node:path'

/** A simulator is up within a second or two; a cold disk, or a machine that does ten things at once, may need minutes. */
const READY_MS = 180_000
const STOP_MS = 5_000

/** A program of the tour as its own process; what it prints goes to a file beside the others'. */
export interface Child {
  readonly name: string
  readonly pid: number
  /** What its first line of JSON said, for programs that print one when they are ready. */
  readonly ready: Readonly<Record<string, string>>
  /** The exit status, or null if a signal ended the process. */
  readonly exited: Promise<number | null>
  running(): boolean
  /** At once and without warning, as a power loss would. */
  kill(): Promise<void>
  stop(): Promise<void>
}

export interface ChildOptions {
  readonly log: string
  readonly env?: Readonly<Record<string, string>>
  readonly until?: RegExp
  /** Runs this command instead of `node`. */
  readonly command?: Command
}

/** An executable with the working directory and the whole environment that it runs in. */
export interface Command {
  readonly file: string
  /** Come before the caller's arguments. */
  readonly args: readonly string[]
  readonly cwd?: string
  readonly env: NodeJS.ProcessEnv
}

/** The `slipway` of the checkout at `root`. */
export function checkoutCommand(root: string): Command {
  return { file: process.execPath, args: [join(root, 'bin/slipway.js')], env: process.env }
}

/**
 * Starts `node` with a script and waits until it says that it is ready: by its first line of JSON, or by a line that
 * `until` recognises.
 */
export async function startChild(name: string, script: readonly string[], options: ChildOptions): Promise<Child> {
  const { file, args, cwd, env }: Command = options.command ?? {
    file: process.execPath,
    args: ['--disable-warning=ExperimentalWarning'],
    env: process.env,
  }
  const child = spawn(file, [...args, ...script], {
    cwd,
    env: { ...env, ...options.env },
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  const ended = new Promise<number | null>((resolve) => child.once('exit', resolve))
  const ready = await readiness(name, child, options)
  return {
    name,
    pid: child.pid ?? 0,
    ready,
    exited: ended,
    running: () => child.exitCode === null && child.signalCode === null,
    async kill() {
      child.kill('SIGKILL')
      await ended
    },
    async stop() {
      if (child.exitCode !== null || child.signalCode !== null) return
      child.kill('SIGTERM')
      const timer = setTimeout(() => child.kill('SIGKILL'), STOP_MS)
      await ended
      clearTimeout(timer)
    },
  }
}

function readiness(
  name: string,
  child: ChildProcess,
  { log, until }: { readonly log: string; readonly until?: RegExp },
): Promise<Readonly<Record<string, string>>> {
  return new Promise((resolve, reject) => {
    let text = ''
    const fail = (why: string): void => reject(new Error(`${name} ${why}\n${text.slice(-2_000)}`))
    const timer = setTimeout(() => {
      child.kill('SIGKILL')
      fail(`did not become ready within ${READY_MS / 1_000} s`)
    }, READY_MS)
    const read = (part: Buffer): void => {
      appendFileSync(log, part)
      if (text.length > 100_000) return
      text += part.toString()
      for (const line of text.split('\n').slice(0, -1)) {
        const said = until === undefined ? readyLine(line) : until.test(line) ? {} : undefined
        if (said === undefined) continue
        clearTimeout(timer)
        resolve(said)
      }
    }
    child.stdout?.on('data', read)
    child.stderr?.on('data', read)
    child.once('error', (error) => fail(`could not be started: ${error.message}`))
    child.once('exit', (code) => {
      clearTimeout(timer)
      fail(`ended with ${code ?? 'a signal'}`)
    })
  })
}

function readyLine(line: string): Readonly<Record<string, string>> | undefined {
  if (!line.startsWith('{')) return undefined
  try {
    const said = JSON.parse(line) as Readonly<Record<string, string>>
    return 'ready' in said ? said : undefined
  } catch {
    return undefined
  }
}
