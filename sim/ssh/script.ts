import type { Login } from './login.ts'

/** The output and exit code of a command or script. */
export interface CommandResult {
  readonly stdout: string
  readonly stderr: string
  readonly exit: number
}

/** A script and the shell to run it in. */
export interface Script {
  readonly script: string
  /** `$0` and the positional parameters. */
  readonly args?: readonly string[]
  /** For `set`, e.g. `eu` and `pipefail`. */
  readonly options?: readonly string[]
  readonly login?: Login
  readonly env?: Readonly<Record<string, string>>
  readonly cwd?: string
  readonly stdin?: string
  readonly signal?: AbortSignal
}
