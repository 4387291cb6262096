import { spawn, type ChildProcess } from 'node:child_process'
import { appendFileSync } from 'node:fs'
import { join } from 'node:path'

/** A simulator starts within seconds, but a cold disk or a busy machine can take minutes. */
const READY_MS = 180_000
const STOP_MS = 5_000

/** A child process of the tour. Its output goes to a log file. */
export interface Child {
  readonly name: string
  readonly pid: number
  /** The JSON line that the process printed when it became ready, if it prints one. */
  readonly ready: Readonly<Record<string, string>>
  /** The exit status, or null if a signal ended the process. */
  readonly exited: Promise<number | null>
  running(): boolean
  /** Sends SIGKILL, which simulates a power loss. */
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

/** An executable with its working directory and complete environment. */
export interface Command {
  readonly file: string
  /** Passed before the caller's arguments. */
  readonly args: readonly string[]
  readonly cwd?: string
  readonly env: NodeJS.ProcessEnv
}

/** The `slipway` command of the checkout at `root`. */
export function checkoutCommand(root: string): Command {
  return { file: process.execPath, args: [join(root, 'bin/slipway.js')], env: process.env }
}

/** Starts a Node script and waits until it prints a JSON line with a `ready` field, or a line that matches `until`. */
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
  const ready = await waitUntilReady(name, child, options)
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

function waitUntilReady(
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
        const fields = until === undefined ? readyLine(line) : until.test(line) ? {} : undefined
        if (fields === undefined) continue
        clearTimeout(timer)
        resolve(fields)
      }
    }
    child.stdout?.on('data', read)
    child.stderr?.on('data', read)
    child.once('error', (error) => fail(`could not be started: ${error.message}`))
    child.once('exit', (code) => {
      clearTimeout(timer)
      fail(`exited with ${code ?? 'a signal'}`)
    })
  })
}

function readyLine(line: string): Readonly<Record<string, string>> | undefined {
  if (!line.startsWith('{')) return undefined
  try {
    const fields = JSON.parse(line) as Readonly<Record<string, string>>
    return 'ready' in fields ? fields : undefined
  } catch {
    return undefined
  }
}
