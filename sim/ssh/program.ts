import type { DiskView } from './disk.ts'
import type { SimHost } from './host.ts'
import type { Login } from './login.ts'
import type { CommandResult, Script } from './script.ts'

/** One invocation of a command on a host. */
export interface Call {
  readonly host: SimHost
  readonly name: string
  readonly argv: readonly string[]
  readonly login: Login
  /** Exported variables. */
  readonly env: Readonly<Record<string, string>>
  readonly cwd: string
  /** One character per byte. */
  readonly stdin: string
  readonly files: DiskView
  readonly signal: AbortSignal | undefined
  /** Runs another command or script in a new shell and waits for it. */
  run(start: Script): Promise<CommandResult>
  /** Runs just-bash's implementation of this command, if it has one. */
  original(argv: readonly string[]): Promise<CommandResult>
  /** For builtins such as `trap`. */
  readonly shell: ShellState
}

/** State of a running shell other than its variables. */
export interface ShellState {
  readonly pid: number
  exitTrap: string | undefined
  /** Umasks to restore when subshells exit. */
  readonly umasks: number[]
  /** Kills the shell with a signal. */
  kill(signal: string): void
}

export type Program = (call: Call) => CommandResult | Promise<CommandResult>

export const out = (stdout = '', exit = 0): CommandResult => ({ stdout, stderr: '', exit })
export const err = (stderr: string, exit = 1, stdout = ''): CommandResult => ({ stdout, stderr, exit })

export const quote = (word: string): string =>
  /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`

export const quoteAll = (words: readonly string[]): string => words.map(quote).join(' ')

/**
 * Splits `argv` into flags and positional arguments. `valued` lists the flags that take a value (`-o`, `--format`).
 * Supports `--name=value`, `-ovalue` and combined short flags (`-qy`).
 */
export function parseFlags(
  argv: readonly string[],
  valued: readonly string[] = [],
): {
  readonly flags: ReadonlySet<string>
  readonly values: ReadonlyMap<string, readonly string[]>
  readonly rest: string[]
} {
  const flags = new Set<string>()
  const values = new Map<string, string[]>()
  const rest: string[] = []
  const keep = (name: string, value: string): void => {
    flags.add(name)
    const kept = values.get(name) ?? []
    kept.push(value)
    values.set(name, kept)
  }
  for (let n = 0; n < argv.length; n++) {
    const word = argv[n]!
    if (word === '--') {
      rest.push(...argv.slice(n + 1))
      break
    }
    if (word.startsWith('--')) {
      const equals = word.indexOf('=')
      if (equals > 0) keep(word.slice(0, equals), word.slice(equals + 1))
      else if (valued.includes(word)) keep(word, argv[++n] ?? '')
      else flags.add(word)
    } else if (word.startsWith('-') && word.length > 1) {
      for (let at = 1; at < word.length; at++) {
        const flag = `-${word[at]}`
        if (!valued.includes(flag)) {
          flags.add(flag)
          continue
        }
        const joined = word.slice(at + 1)
        keep(flag, joined === '' ? (argv[++n] ?? '') : joined)
        break
      }
    } else rest.push(word)
  }
  return { flags, values, rest }
}
