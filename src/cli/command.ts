import { Command, Option } from 'commander'
import { callOf, type GivenGlobals } from './call.ts'
import type { Terminal } from './output/terminal.ts'

/** Options that every command takes. */
export interface Globals {
  readonly json: boolean
  /** Folder to work in instead of the current one. */
  readonly C?: string
  readonly config?: string
  readonly knownHosts?: string
  readonly debug: boolean
}

/** One invocation of a command. */
export interface Call<Options> {
  readonly options: Options
  /** Positional arguments in order. */
  readonly names: readonly string[]
  readonly globals: Globals
  readonly terminal: Terminal
  /** How the next command is begun, for the person who typed this one: `slipway`, or `npx slipway -C ~/home`. */
  readonly slipway: string
  /** Text for people on standard output; with `--json` it is left out. */
  readonly say: (text: string) => void
  /** Text for people on standard error, `--json` or not: warnings, questions, hints. */
  readonly note: (text: string) => void
  /** The command's one JSON document; without `--json` it is left out. */
  readonly json: (value: Readonly<Record<string, unknown>>) => void
}

/** A row of the command registry: enough to list the command without loading its code. */
export interface CommandEntry {
  /** `plan`, or `runner enroll` for a command of a group. */
  readonly name: string
  /** One line, without a full stop. */
  readonly summary: string
  load(): Promise<AnyCommand>
}

/** A command's definition. Its help and its section of the reference page are both generated from it. */
export interface CommandSpec<Options> {
  /** As Commander takes it: `[cluster...]`, `<name>`, `<file> <path>`. */
  readonly arguments?: string
  readonly argumentText?: string
  readonly options?: readonly (readonly [flags: string, text: string])[]
  /** More for the reference page, in Markdown. */
  readonly details?: string
  /** What `--json` prints, as an example in TypeScript's type notation. */
  readonly output: string
  /** Exit status → when. */
  readonly exits: Readonly<Record<number, string>>
  /** @returns the exit status */
  run(call: Call<Options>): Promise<number>
}

/** A command of any options; Commander checks flags, so what a command's own type says is what it was given. */
export type AnyCommand = CommandSpec<never>

export const GLOBAL_OPTIONS: readonly (readonly [flags: string, text: string])[] = [
  ['--json', 'print JSON instead of text'],
  ['-C <folder>', 'work in this folder instead of the current one'],
  [
    '--config <file>',
    "the runner's settings; default: runner.yaml at the root of the repository, if it is there and not in Git",
  ],
  [
    '--known-hosts <file>',
    'host keys of the forge that `origin` is at; those of github.com and gitlab.com are built in',
  ],
  ['--no-color', 'no colours; the variable NO_COLOR does the same'],
  ['--debug', 'show where an unexpected error came from'],
]

/**
 * Builds the program for one command line. Every command is listed, but only those whose name occurs in `argv` are
 * loaded, because Commander cannot run or describe any other.
 * @param finished - Receives the exit status of the command that ran.
 */
export async function buildProgram(
  commands: readonly CommandEntry[],
  argv: readonly string[],
  terminal: Terminal,
  finished: (status: number) => void,
): Promise<Command> {
  const program = new Command('slipway')
    .description('Merge a pull request, launch a cluster.')
    .exitOverride()
    .configureOutput({ writeOut: terminal.out, writeErr: terminal.err, getOutHasColors: () => false })
    .configureHelp({ showGlobalOptions: true, subcommandTerm: (command) => command.name() })
    .helpCommand(true)
  for (const [flags, text] of GLOBAL_OPTIONS) program.addOption(new Option(flags, text))
  const groups = new Map<string, Command>()
  for (const entry of commands) {
    const words = entry.name.split(' ')
    const [first = '', second] = words
    let parent = program
    if (second !== undefined) {
      parent = groups.get(first) ?? program.command(first).description(GROUPS[first] ?? '')
      groups.set(first, parent)
    }
    const command = parent.command(second ?? first).description(entry.summary)
    if (!words.every((word) => argv.includes(word))) continue
    const spec = await entry.load()
    if (spec.arguments?.includes(' ') === true) command.arguments(spec.arguments)
    else if (spec.arguments !== undefined) command.argument(spec.arguments, spec.argumentText)
    for (const [flags, text] of spec.options ?? []) command.addOption(new Option(flags, text))
    command.action(async (...given: unknown[]) => {
      const { options, names } = readArguments(given)
      const globals = program.opts<GivenGlobals>()
      const call = callOf(terminal, globals, options, names)
      finished(await (spec as CommandSpec<unknown>).run(call))
    })
  }
  return program
}

/** Descriptions of the groups that commands come in. */
const GROUPS: Readonly<Record<string, string>> = {
  secrets: 'sealed files (SOPS, age) and who can open them; works on any repository',
  keys: 'deploy keys of clusters: how old they are, and their replacement',
  backup: 'sealed backups of etcd, certificates and keys',
  runner: 'the agent on your network that does the work',
  token: 'one-time tokens with which runners enrol',
}

/** Commander gives a command its arguments, then its options, then itself. */
function readArguments(given: readonly unknown[]): { readonly options: unknown; readonly names: readonly string[] } {
  const names = given
    .slice(0, -2)
    .flat()
    .filter((name) => typeof name === 'string')
  return { options: given.at(-2), names }
}
