import childProcess, { type SpawnOptions, spawnSync, type SpawnSyncReturns } from 'node:child_process'
import { EventEmitter } from 'node:events'
import { syncBuiltinESMExports } from 'node:module'
import { Writable } from 'node:stream'
import { patch } from './replay.ts'

type Callback = (error: Error | null, stdout: string, stderr: string) => void

/** Runs each Git command in a working copy, and each version check, only once. They would be most of the cost of a run. */
export function cachedPrograms(workingCopy: string): Disposable & { forget(): void } {
  const patches = new DisposableStack()
  const results = new Map<string, SpawnSyncReturns<Buffer>>()
  const run = (file: string, args: readonly string[], options: SpawnOptions, input = ''): SpawnSyncReturns<Buffer> => {
    const key = JSON.stringify([file, args, options.cwd, input])
    const result = results.get(key) ?? spawnSync(file, args, { ...options, input })
    results.set(key, result)
    return result
  }
  patches.defer(syncBuiltinESMExports)

  const spawn = patch(patches, childProcess, 'spawn', ((file: string, args: string[], options?: SpawnOptions) => {
    if (!String(options?.cwd).startsWith(workingCopy)) return spawn(file, args, { ...options })
    const child = Object.assign(new EventEmitter(), { stdout: new EventEmitter(), stderr: new EventEmitter() })
    let input = ''
    const stdin = new Writable({
      write(part: Buffer, _, done) {
        input += part.toString()
        done()
      },
    }).on('finish', () => {
      const { status, stdout, stderr } = run(file, args, { ...options }, input)
      child.stdout.emit('data', stdout)
      child.stderr.emit('data', stderr)
      child.emit('close', status)
    })
    return Object.assign(child, { stdin })
  }) as typeof childProcess.spawn)

  const execFile = patch(patches, childProcess, 'execFile', ((
    file: string,
    args: string[],
    ...rest: [SpawnOptions, Callback]
  ) => {
    if (!['--version', '-V', 'version'].includes(args[0] ?? ''))
      return Reflect.apply(execFile, undefined, [file, args, ...rest])
    const { error = null, stdout, stderr } = run(file, args, rest[0])
    return rest[1](error, String(stdout), String(stderr))
  }) as typeof childProcess.execFile)

  syncBuiltinESMExports()
  return { forget: () => results.clear(), [Symbol.dispose]: () => patches.dispose() }
}
