import { spawn } from 'node:child_process'

/** Exit code of a non-blocking flock when the lock is held. */
const TAKEN = 75

/**
 * Acquires a host-wide exclusive or shared lock, waiting without a timeout.
 * @param file - Created if missing, and never removed.
 */
export async function lock(file: string, kind: 'exclusive' | 'shared' = 'exclusive'): Promise<AsyncDisposable> {
  const held = await hold([`--${kind}`, file])
  if (held === undefined) throw new Error(`${file} cannot be locked`)
  return held
}

/** Acquires an exclusive lock, or returns `undefined` if it is held. */
export function lockIfFree(file: string): Promise<AsyncDisposable | undefined> {
  return hold(['--exclusive', '--nonblock', `--conflict-exit-code=${TAKEN}`, file])
}

/** A child process holds the lock until its stdin closes, so the lock is released however this process ends. */
async function hold(parameters: readonly string[]): Promise<AsyncDisposable | undefined> {
  const holder = spawn('flock', [...parameters, 'sh', '-c', 'echo held; cat'], { stdio: ['pipe', 'pipe', 'inherit'] })
  const ended = new Promise<number | null>((resolve) => holder.once('close', resolve))
  const isHeld = await new Promise<boolean>((resolve, reject) => {
    holder.once('error', reject)
    holder.stdout.once('data', () => resolve(true))
    holder.once('close', (code) =>
      code === TAKEN ? resolve(false) : reject(new Error(`${parameters.at(-1)} cannot be locked`)),
    )
  })
  if (!isHeld) return undefined
  return {
    async [Symbol.asyncDispose]() {
      holder.stdin.end()
      await ended
    },
  }
}
