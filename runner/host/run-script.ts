import { isProblem, Problem } from '../../src/core/base/problem.ts'
import type { SshTarget } from '../../src/core/model/steps/host.ts'
import type { Clock } from '../../src/ports/clock.ts'
import type { Remote, RemoteResult } from '../clients/remote.ts'
import { repeatRead } from '../clients/repeat-read.ts'
import { type Hint, scriptProblem } from './script-problem.ts'

/** The status with which ssh(1) reports a failure of its own. */
const NOT_RUN = 255

interface Hosts {
  readonly remote: Remote
  readonly fence: number
}

interface ScriptOptions {
  readonly timeoutMs: number
  readonly signal?: AbortSignal | undefined
  /** Shell variables. Values may be secret. */
  readonly parameters?: Readonly<Record<string, string>>
  /** The host's ownership marker, for a script that sources `guard.sh`. Passes `MARK` and the run's `FENCE`. */
  readonly mark?: string
}

export interface ScriptResult extends RemoteResult {
  /** Why the script did not run or finish. The status is then 255, and `stderr` holds the reason. */
  readonly problem?: Problem
}

/**
 * Runs a script whose failure is an answer, such as a probe. The caller reads the exit status.
 * @param options.tolerate - The codes of the SSH problems to return as a result. Others are thrown.
 */
export async function tryScript(
  { remote, fence }: Hosts,
  target: SshTarget,
  script: string,
  options: ScriptOptions & { readonly tolerate?: 'all' | readonly string[] },
): Promise<ScriptResult> {
  const { timeoutMs, signal, mark, tolerate = [] } = options
  const parameters = { ...(mark === undefined ? {} : { FENCE: String(fence), MARK: mark }), ...options.parameters }
  try {
    return await remote.run(target, script, parameters, { timeoutMs, ...(signal === undefined ? {} : { signal }) })
  } catch (error) {
    const isTolerated = error instanceof Problem && (tolerate === 'all' || tolerate.includes(error.code))
    // A cancelled run says nothing about the host.
    if (!isTolerated || signal?.aborted === true) throw error
    return { exit: NOT_RUN, stdout: '', stderr: error.what, problem: error }
  }
}

/** How to report a script's failure. */
export interface ScriptFailure extends Hint {
  /** What the script does, such as `joining w-2`. */
  readonly operation: string
}

/** The exit statuses that have a meaning of their own in a script. With a hint, the script's stderr is the message. */
export type ScriptExits = Readonly<Record<number, Hint | ((result: RemoteResult) => Problem)>>

interface RunOptions extends ScriptOptions {
  readonly failure: ScriptFailure | ((result: RemoteResult) => ScriptFailure)
  readonly exits?: ScriptExits
  /** Matches the line that the script prints last. Without that line, the output was cut short. */
  readonly lastLine?: RegExp
  /** Cuts secrets out of the standard output before a problem quotes it. */
  readonly quotable?: (stdout: string) => string
}

/**
 * Runs a script that must succeed, and returns its standard output.
 * @throws Problem from `exits`, from the guard (`host.fenced`, `host.another-cluster`), from `failure`, or from SSH.
 */
export async function runScript(hosts: Hosts, target: SshTarget, script: string, options: RunOptions): Promise<string> {
  const { exits, lastLine, quotable } = options
  const result = await tryScript(hosts, target, script, options)
  if (result.exit === 0 && (lastLine?.test(result.stdout) ?? true)) return result.stdout
  const quoted = { ...result, stdout: quotable?.(result.stdout) ?? result.stdout }
  const known = exits?.[result.exit]
  if (known === undefined) {
    const failure = typeof options.failure === 'function' ? options.failure(quoted) : options.failure
    throw scriptProblem(target.machine, failure.operation, quoted, failure)
  }
  if (typeof known === 'function') throw known(quoted)
  const what = `${target.machine}: ${result.stderr.trim().replace(/^error: /, '')}`
  throw new Problem({ retry: 'later', ...known, what, where: target.machine })
}

/**
 * Runs a script that only reads and prints `inspected` last, and repeats it after a failure in passing. Partial output
 * is never returned, because a missing line would read as something that the host does not have.
 * @throws as {@link runScript}
 */
export function readScript(
  hosts: Hosts & { readonly clock: Clock },
  target: SshTarget,
  script: string,
  options: Omit<ScriptOptions, 'mark'> & Pick<RunOptions, 'quotable'> & { readonly failure?: ScriptFailure },
): Promise<string> {
  const { failure = inspectionFailure(target.machine), signal } = options
  const read = (): Promise<string> =>
    runScript(hosts, target, script, { ...options, failure, lastLine: /^inspected$/m })
  const isTransient = (error: unknown): boolean => isConnectionFailure(error) || isProblem(error, failure.code)
  return repeatRead(hosts.clock, read, isTransient, signal)
}

export function isConnectionFailure(error: unknown): boolean {
  return isProblem(error, 'ssh.lost') || isProblem(error, 'ssh.unreachable')
}

/** The failure of a script that only reads a host's state. */
export function inspectionFailure(machine: string): ScriptFailure {
  return {
    operation: `inspecting ${machine}`,
    code: 'host.look',
    remedy: `Log in to ${machine} and fix the reported error.`,
  }
}

/** The value of the first `name=value` line in a script's output, or an empty string. */
export function outputField(stdout: string, name: string): string {
  const line = stdout.split('\n').find((candidate) => candidate.startsWith(`${name}=`))
  return line?.slice(name.length + 1) ?? ''
}
