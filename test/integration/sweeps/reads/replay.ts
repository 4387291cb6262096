// Sits below the clients' retries. Each read reaches the simulators once and is then answered from memory, so a command
// runs in milliseconds and always sees the same cluster.
import { globSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Agent, type Dispatcher, request } from 'undici'
import type { RemoteResult } from '../../../../runner/clients/remote.ts'
import { ConnectionPool } from '../../../../runner/clients/ssh-remote.ts'
import { systemClock } from '../../../../runner/clients/system-clock.ts'
import { shellScript } from '../../../../runner/host/shell-script.ts'
import { Problem } from '../../../../src/core/base/problem.ts'
import type { HttpResponse, PretendedChanges } from './pretended-changes.ts'

/** Every injected error has this text, so a result that quotes it has reported the failure. */
export const INJECTED = 'injected by the sweep'

export interface Read {
  readonly source: 'kubernetes' | 'proxmox' | 'ssh'
  /** The method and path, or the script and machine. */
  readonly name: string
  /** A command can make the same read several times. The first is 1. */
  readonly nth: number
  readonly machine?: string
}

export interface Fault {
  readonly reads: readonly Read[]
  /** An HTTP status, or how a connection or script fails. */
  readonly kind: 403 | 500 | 503 | 'closed' | 'exits 1' | 'truncated'
  /** `for good` also fails every later read with the same name. */
  readonly lasts: 'once' | 'for good'
}

/** One run of a command. */
export interface Trial {
  readonly changes: PretendedChanges
  readonly fault: Fault | undefined
  /** Receives the reads up to the command's decision. */
  readonly reads: Read[]
}

export interface Replay extends Disposable {
  during<T>(trial: Trial, command: () => Promise<T>): Promise<T>
}

const SCRIPT_PATHS = new Map(
  globSync('**/*.sh', { cwd: join(import.meta.dirname, '../../../../runner') }).map((path) => [
    shellScript(path as `${string}.sh`),
    path,
  ]),
)

/** Takes over the runner's HTTP requests, SSH scripts and clock, until disposed. */
export function replay(): Replay {
  const patches = new DisposableStack()
  const responses = new Map<string, HttpResponse>()
  const results = new Map<string, RemoteResult>()
  let trial: Trial | undefined

  /** Records the read, and returns how it must fail. */
  function faultOf(read: Omit<Read, 'nth'>, { reads, fault, changes }: Trial): Fault['kind'] | undefined {
    if (changes.decided.aborted) return undefined
    const nth = reads.filter(({ name }) => name === read.name).length + 1
    reads.push({ ...read, nth })
    const strikes = (failing: Read): boolean =>
      failing.name === read.name && (fault?.lasts === 'once' ? nth === failing.nth : nth >= failing.nth)
    return fault?.reads.some(strikes) === true ? fault.kind : undefined
  }

  const dispatch: Agent['dispatch'] = patch(
    patches,
    Agent.prototype,
    'dispatch',
    function (this: Agent, options, handler) {
      if (trial === undefined) return dispatch.call(this, options, handler)
      const live = { dispatch: dispatch.bind(this) } as Dispatcher
      void deliver(respond(options, live, trial), handler)
      return true
    },
  )

  async function respond(options: Dispatcher.DispatchOptions, live: Dispatcher, now: Trial): Promise<HttpResponse> {
    const { origin, method, headers = null, body } = options
    const path = decodeURIComponent(options.path)
    if (method !== 'GET') return now.changes.request(method, path, body)
    const name = `GET ${path}`
    const kind = faultOf({ source: path.startsWith('/api2/') ? 'proxmox' : 'kubernetes', name }, now)
    if (kind === 'closed') throw new Error(`other side closed, ${INJECTED}`)
    if (typeof kind === 'number') return { status: kind, body: JSON.stringify({ data: null, message: INJECTED }) }
    let response = responses.get(name)
    if (response === undefined) {
      const fresh = await request(`${String(origin)}${options.path}`, { headers, dispatcher: live })
      response = { status: fresh.statusCode, body: await fresh.body.text() }
      responses.set(name, response)
    }
    return now.changes.reflectedIn(path, response)
  }

  const run: ConnectionPool['run'] = patch(
    patches,
    ConnectionPool.prototype,
    'run',
    async function (this: ConnectionPool, ...call) {
      if (trial === undefined) return run.apply(this, call)
      const [target, script, parameters] = call
      const { machine } = target
      const pretended = trial.changes.script(target, script)
      if (pretended !== undefined) return pretended
      const name = `${SCRIPT_PATHS.get(script) ?? script} on ${machine}`
      const kind = faultOf({ source: 'ssh', name, machine }, trial)
      if (kind === 'closed') throw new Problem({ code: 'ssh.lost', what: `${machine}: ${INJECTED}`, retry: 'now' })
      if (kind === 'exits 1') return { exit: 1, stdout: '', stderr: INJECTED }
      const key = `${name} ${JSON.stringify(parameters)}`
      const result = results.get(key) ?? (await run.apply(this, call))
      results.set(key, result)
      return kind === 'truncated' ? { ...result, stdout: firstHalf(result.stdout) } : result
    },
  )

  // Timestamps stand still, so that two runs can be compared. A wait takes no time, but counts against deadlines.
  const started = systemClock.now()
  let waitedMs = 0
  patch(patches, systemClock, 'now', () => started)
  patch(patches, systemClock, 'monotonic', () => started + waitedMs)
  patch(patches, systemClock, 'sleep', async (ms, signal) => {
    const until = waitedMs + ms
    await nextTurn(undefined, { signal })
    waitedMs = Math.max(waitedMs, until)
  })

  return {
    async during(next, command) {
      trial = next
      try {
        return await command()
      } finally {
        trial = undefined
      }
    },
    [Symbol.dispose]: () => patches.dispose(),
  }
}

/** Unlike a spy, it does not store its calls, of which there are hundreds of thousands. @returns the original */
export function patch<T, Key extends keyof T>(patches: DisposableStack, object: T, key: Key, value: T[Key]): T[Key] {
  const original = object[key]
  object[key] = value
  patches.defer(() => void (object[key] = original))
  return original
}

async function deliver(pending: Promise<HttpResponse>, handler: Dispatcher.DispatchHandler): Promise<void> {
  const ignore = (): void => undefined
  const controller = { aborted: false, paused: false, reason: null, abort: ignore, pause: ignore, resume: ignore }
  try {
    const { status, body } = await pending
    handler.onResponseStart?.(controller, status, {}, '')
    handler.onResponseData?.(controller, Buffer.from(body))
    handler.onResponseEnd?.(controller, {})
  } catch (error) {
    handler.onResponseError?.(controller, error as Error)
  }
}

function firstHalf(output: string): string {
  const lines = output.split(/(?<=\n)/)
  return lines.slice(0, lines.length / 2).join('')
}
