import { CommanderError } from 'commander'
import type { ProblemFields } from '../core/base/problem.ts'
import { buildProgram } from './command.ts'
import type { ParsedGlobals } from './call.ts'
import { commands } from './commands/index.ts'
import { realWayOf } from './guessed-commands.ts'
import { processTerminal, type Terminal } from './terminal/terminal.ts'

/**
 * Runs one command.
 * @param given - The arguments after the program name.
 * @returns the exit status: 0 on success, 1 on an error or invalid usage, others as documented by the command.
 */
export async function main(given: readonly string[], terminal: Terminal = processTerminal()): Promise<number> {
  const argv = asCommand(given)
  let status = 0
  const program = await buildProgram(commands, argv, terminal, (exit) => {
    status = exit
  })
  try {
    await program.parseAsync([...argv], { from: 'user' })
    return status
  } catch (error) {
    if (error instanceof CommanderError) return reportUsage(error, program.args, argv.includes('--json'), terminal)
    const { reportFailure } = await import('./output/failure.ts')
    return reportFailure(error, program.opts<ParsedGlobals>(), terminal)
  }
}

/** Reports a command line that ran no command. Commander has printed the help, if that is the outcome. */
async function reportUsage(
  { code, message, exitCode }: CommanderError,
  args: readonly string[],
  json: boolean,
  terminal: Terminal,
): Promise<number> {
  const words = args.filter((word) => !word.startsWith('-'))
  const realWay = realWayOf(words, commands) ?? (await usageHint(code, words))
  const isHelp = code.startsWith('commander.help')
  // A second line suggests a command with a similar spelling.
  const error = realWay === undefined ? message : message.replace(/\n.*/s, '')
  if (!isHelp) terminal.err(`${error}\n`)
  if (realWay !== undefined) terminal.err(`  → ${realWay}\n`)
  if (json && exitCode !== 0) {
    const { withoutSecrets } = await import('./output/failure.ts')
    const problem: ProblemFields = {
      code: 'cli.usage',
      what: isHelp ? 'no command given' : error.replace(/^error: /, ''),
      remedy: realWay ?? 'Run the command with --help for usage.',
      retry: 'never',
    }
    terminal.out(`${JSON.stringify({ problems: [withoutSecrets(problem)] })}\n`)
  }
  return exitCode
}

/** How to write a command whose arguments were not understood. */
async function usageHint(code: string, words: readonly string[]): Promise<string | undefined> {
  const command = commands.find(({ name }) => `${words.join(' ')} `.startsWith(`${name} `))
  if (command?.name === 'ssh' && code === 'commander.unknownOption')
    return 'If the option belongs to the command on the machine, put `--` first: `slipway ssh MACHINE -- uname -a`.'
  if (command === undefined || code !== 'commander.missingArgument') return undefined
  return `Usage: \`slipway ${command.name} ${(await command.load()).arguments}\``
}

/** Maps `--version` and `help GROUP COMMAND` to commands. Commander's own `help` stops at the group. */
function asCommand(argv: readonly string[]): readonly string[] {
  const [first, ...rest] = argv
  const version = argv.findIndex((word) => word === '--version' || word === '-V')
  const followsCommand = argv.slice(0, version).some((word) => commands.some(({ name }) => name.split(' ')[0] === word))
  if (version >= 0 && !followsCommand) return argv.with(version, 'version')
  return first === 'help' && rest.length > 1 ? [...rest, '--help'] : argv
}
