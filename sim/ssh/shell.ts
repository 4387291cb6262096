import { posix } from 'node:path'
import { Bash, defineCommand, latin1FromBytes, type BashExecResult, type ResolvedCommandContext } from 'just-bash'
import { justBashPrograms } from './base-programs.ts'
import type { FileError } from './disk.ts'
import { DiskError, DiskView, REDIRECT_MARK } from './disk.ts'
import type { SimHost } from './host.ts'
import type { Login } from './login.ts'
import { loginEnv } from './login.ts'
import type { CommandResult, Script } from './script.ts'
import type { Call, Program, ShellState } from './program.ts'
import { quoteAll } from './program.ts'
import { programs } from './programs/index.ts'
import { startsProcess, WRAPPER_COMMANDS } from './programs/shell.ts'
import { RewritePlugin, parseScript } from './script-tree.ts'
import { withAbortSignals } from './abort-signals.ts'

/** Real-time limit of one script. The client is expected to time out a hung `kubeadm join` first. */
const MAX_SCRIPT_MS = 3_600_000
/** Far more than an hour of polling once per second. */
const MAX_COMMANDS = 1_000_000
/** Commands that just-bash implements but that are separate processes on a real host. */
const WATCHED = justBashPrograms.filter((name) => startsProcess(name) && !(name in programs))

export interface Run extends Script {
  readonly login: Login
}

export interface RunResult extends CommandResult {
  /** Set if the shell was killed by a signal, e.g. `KILL`. */
  readonly killedBy?: string
}

/**
 * Runs a script as `bash -c` would on the host: in a new shell, with the file permissions of `login` and the host's
 * commands on the PATH.
 */
export function runScript(host: SimHost, run: Run): Promise<RunResult> {
  return withAbortSignals([host.powerSignal, run.signal], (stop) => runStoppable(host, run, stop))
}

async function runStoppable(host: SimHost, run: Run, stop: AbortController): Promise<RunResult> {
  const files = new DiskView(host.disk, run.login.uid, run.login.gid)
  const { signal } = stop
  let killedBy: string | undefined
  // All shell variables as the last simulated command saw them. just-bash only returns the exported ones.
  let variables: ReadonlyMap<string, string> = new Map()
  const shell: ShellState = {
    pid: host.nextPid(),
    exitTrap: undefined,
    umasks: [],
    kill(name) {
      killedBy = name
      stop.abort()
    },
  }
  const env = run.env ?? loginEnv(run.login)
  const home = run.cwd ?? run.login.home
  const cwd = host.disk.find(home)?.kind === 'dir' ? home : '/'
  const [name, ...args] = run.args ?? []
  const read = parseScript(run.script)
  const starter = starterOf(host, read?.words, env)
  if (starter !== undefined) {
    const [word = '', ...argv] = read?.words ?? []
    const stdin = run.stdin ?? ''
    const call = callOf(host, run, { name: word, argv, env, cwd, stdin, files, signal, shell, original: nothing })
    return ended(await Promise.race([starter(call), aborted(signal)]), killedBy)
  }
  const bash = new Bash({
    fs: files,
    cwd,
    env: { ...env },
    defenseInDepth: false,
    sleep: (ms) => host.clock.sleep(ms),
    processInfo: { pid: shell.pid, ppid: 1, uid: run.login.uid, gid: run.login.gid },
    executionLimits: {
      maxExecutionTimeMs: MAX_SCRIPT_MS,
      maxCommandCount: MAX_COMMANDS,
      maxLoopIterations: MAX_COMMANDS,
    },
    customCommands: [
      ...Object.entries(programs).map(([program, execute]) =>
        defineCommand(program, (argv, context) => start(program, execute, argv, context)),
      ),
      ...WATCHED.map((program) =>
        defineCommand(program, (argv, context) => {
          host.world.started([program, ...argv])
          return context.origCommand!(argv)
        }),
      ),
    ],
  })

  const prologue = [
    ...(run.options ?? []).map((option) => (/^[a-z]$/i.test(option) ? `set -${option}` : `set -o ${option}`)),
    ...(args.length > 0 ? [`set -- ${quoteAll(args)}`] : []),
  ].join('; ')
  const completing = new RewritePlugin()
  bash.registerTransformPlugin(completing)

  async function start(program: string, execute: Program, argv: string[], context: ResolvedCommandContext) {
    const exported = { ...context.exportedEnv }
    if (program === 'trap' || shell.exitTrap !== undefined) {
      const seen = new Map<string, string>()
      // Reading entries one by one would pass each through just-bash's guard proxy.
      context.env.forEach((value, key) => seen.set(key, value))
      variables = seen
    }
    const call = callOf(host, run, {
      name: program,
      argv,
      env: exported,
      cwd: context.cwd,
      stdin: latin1FromBytes(context.stdin),
      files,
      signal: context.signal ?? signal,
      shell,
      original: async (words) => {
        const answer = await context.origCommand?.([...words])
        if (answer === undefined) return { stdout: '', stderr: `bash: ${program}: command not found\n`, exit: 127 }
        return { stdout: answer.stdout, stderr: answer.stderr, exit: answer.exitCode, ...kindOf(answer) }
      },
    })
    host.syncRuntime()
    host.syncStaticPods()
    const answer = await execute(call)
    return { stdout: answer.stdout, stderr: answer.stderr, exitCode: answer.exit, ...kindOf(answer) }
  }

  const before = prologue === '' ? '' : `${prologue}\n`
  const options = { rawScript: true, stdin: run.stdin ?? '', stdinKind: 'bytes', signal } as const
  if (read !== undefined) completing.next(read.statements)
  let result = await settle(bash.exec(read === undefined ? before + run.script : `${before}:`, options))
  if (shell.exitTrap !== undefined && killedBy === undefined && result !== 'aborted') {
    const trap = parseScript(shell.exitTrap)
    if (trap !== undefined) completing.next([...(read?.functions ?? []), ...trap.statements])
    const trapped = await settle(
      bash.exec(trap === undefined ? shell.exitTrap : ':', {
        ...options,
        env: { ...Object.fromEntries(variables), ...result.env },
        replaceEnv: true,
        stdin: '',
      }),
    )
    if (trapped !== 'aborted')
      result = { ...result, stdout: result.stdout + trapped.stdout, stderr: result.stderr + trapped.stderr }
  }
  if (result === 'aborted') return ended(undefined, killedBy)
  return ended(
    {
      stdout: result.stdout,
      stderr: correctBashMessages(result.stderr, name, run.script, files, home),
      exit: result.exitCode,
      ...kindOf(result),
    },
    killedBy,
  )
}

/** The result that the client sees. `answer` is `undefined` if the shell was aborted. */
function ended(answer: CommandResult | undefined, killedBy: string | undefined): RunResult {
  if (answer === undefined) return { stdout: '', stderr: '', exit: 130, killedBy: killedBy ?? 'TERM' }
  return killedBy === undefined ? answer : { ...answer, exit: 137, killedBy }
}

/**
 * If the script is a single command that only starts another, returns its implementation. This way `sudo timeout 65
 * bash -s` creates one shell instead of three.
 */
function starterOf(
  host: SimHost,
  words: readonly string[] | undefined,
  env: Readonly<Record<string, string>>,
): Program | undefined {
  const [word] = words ?? []
  if (word === undefined || !WRAPPER_COMMANDS.has(word)) return undefined
  const found = (env['PATH'] ?? '').split(':').some((folder) => host.disk.find(`${folder}/${word}`)?.kind === 'file')
  return found ? programs[word] : undefined
}

const nothing = (): Promise<CommandResult> => Promise.resolve({ stdout: '', stderr: '', exit: 127 })

function aborted(signal: AbortSignal): Promise<undefined> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve(undefined)
    else signal.addEventListener('abort', () => resolve(undefined), { once: true })
  })
}

/** Builds the {@link Call} for a command that a shell starts. */
function callOf(host: SimHost, { login }: Run, seen: Omit<Call, 'host' | 'login' | 'run'>): Call {
  if (startsProcess(seen.name)) host.world.started([seen.name, ...seen.argv])
  return {
    ...seen,
    host,
    login,
    run: (child) => {
      const { env, cwd, stdin, signal } = seen
      return runScript(host, { login, env, cwd, stdin, ...(signal === undefined ? {} : { signal }), ...child })
    },
  }
}

async function settle(running: Promise<BashExecResult>): Promise<BashExecResult | 'aborted'> {
  try {
    return await running
  } catch (cause) {
    if (cause instanceof Error && /abort/i.test(`${cause.name} ${cause.message}`)) return 'aborted'
    // A redirection inside `eval` or a sourced file, where targets are not marked.
    if (cause instanceof DiskError)
      return { stdout: '', stderr: `bash: ${WORDS[cause.code] ?? cause.code}\n`, exitCode: 1, env: {} }
    throw cause
  }
}

function kindOf(answer: object): { stdoutKind?: 'text' | 'bytes' } {
  const kind = (answer as { stdoutKind?: unknown; stdoutEncoding?: unknown }).stdoutKind
  return kind === 'bytes' || kind === 'text' ? { stdoutKind: kind } : {}
}

const WORDS: Partial<Record<FileError, string>> = {
  ENOENT: 'No such file or directory',
  EACCES: 'Permission denied',
  EPERM: 'Operation not permitted',
  ENOSPC: 'No space left on device',
  ENOTDIR: 'Not a directory',
}

/**
 * Corrects just-bash's messages to match bash: the reason why a redirection failed, and the line number in "command not
 * found", which is known for one-line scripts.
 */
function correctBashMessages(
  stderr: string,
  name: string | undefined,
  script: string,
  { refused, disk }: DiskView,
  cwd: string,
): string {
  const line = script.trimEnd().includes('\n') ? '' : `line 1: `
  return stderr
    .replaceAll(REDIRECT_MARK, '')
    .replaceAll(/^bash: (.*): Is a directory$/gm, (whole, target: string) => {
      const [, code] = [...refused].find(([path]) => path === target || path.endsWith(`/${target}`)) ?? []
      return code === undefined ? whole : `${name ?? 'bash'}: ${line}${target}: ${WORDS[code] ?? 'Is a directory'}`
    })
    .replaceAll(/^(bash|\w+): (?:cannot \w+ )?'?([^\s':]+)'?: No such file or directory$/gm, (whole, _, path: string) =>
      disk.find(posix.resolve(cwd, path)) === undefined
        ? whole
        : whole.replace('No such file or directory', 'Permission denied'),
    )
    .replaceAll(/^bash: execution aborted\n/gm, '')
    .replaceAll(/^bash: (?=\S+: command not found$)/gm, `${name ?? 'bash'}: ${line}`)
}
