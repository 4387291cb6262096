import { type Ran, slipway } from '../unit/cli/console.ts'

export interface RunningUp extends AsyncDisposable {
  /** Everything that it has printed so far. */
  output(): string
  /** Stops it as Ctrl-C would. */
  stop(): Promise<Ran>
}

/** Runs `slipway up` in this process, and waits until its runner is enrolled. */
export async function startUp(
  directory: string,
  environment: Readonly<Record<string, string>>,
  onOut: (text: string) => void = () => undefined,
): Promise<RunningUp> {
  const interrupt = new AbortController()
  const ready = Promise.withResolvers<undefined>()
  let output = ''
  const ended = slipway(directory, ['up'], {
    environment: { SLIPWAY_LISTEN: '127.0.0.1:0', SLIPWAY_CATCH_UP_SECONDS: '1', ...environment },
    interrupted: interrupt.signal,
    onOut(text) {
      output += text
      onOut(text)
      if (text.includes('for pull requests')) ready.resolve(undefined)
    },
  })
  const failed = await Promise.race([ready.promise, ended])
  if (failed !== undefined) throw new Error(`slipway up exited with ${failed.status}\n${failed.out}${failed.err}`)
  const stop = (): Promise<Ran> => {
    interrupt.abort()
    return ended
  }
  return { output: () => output, stop, [Symbol.asyncDispose]: async () => void (await stop()) }
}
