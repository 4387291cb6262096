import { CommanderError } from 'commander'
import type { ProblemFields } from '../core/model/problem.ts'
import { buildProgram } from './command.ts'
import type { GivenGlobals } from './call.ts'
import { commands } from './commands/index.ts'
import { processTerminal, type Terminal } from './output/terminal.ts'

/**
 * Runs one command.
 * @param given - Arguments after the program's own name.
 * @returns the exit status: 0 done, 1 a problem or a wrong command line; others as a command's own page says.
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
    if (error instanceof CommanderError && error.exitCode === 0) return 0
    const { reportFailure, withoutSecrets } = await import('./output/failure.ts')
    // Commander has already printed what is wrong with the command line.
    if (error instanceof CommanderError) {
      if (argv.includes('--json')) terminal.out(`${JSON.stringify({ problems: [withoutSecrets(usage(error))] })}\n`)
      return error.exitCode
    }
    return reportFailure(error, program.opts<GivenGlobals>(), terminal)
  }
}

function usage({ code, message }: CommanderError): ProblemFields {
  return {
    code: 'cli.usage',
    what: code === 'commander.help' ? 'no command is named' : message.replace(/^error: /, ''),
    remedy: 'See the command with --help.',
    retry: 'never',
  }
}

/** What is typed out of habit, as the command that does it. Commander's own `help` looks no further than a group. */
function asCommand(argv: readonly string[]): readonly string[] {
  const [first, ...rest] = argv
  if (first === '--version' || first === '-V') return ['version', ...rest]
  return first === 'help' && rest.length > 1 ? [...rest, '--help'] : argv
}
