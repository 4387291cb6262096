import type { MachineResult } from '../../../../runner/index.ts'
import { visible } from '../../../core/report/escape.ts'
import { redact } from '../../../secrets/redact.ts'
import type { Call } from '../../call.ts'
import { INTERRUPTED } from '../../terminal/terminal.ts'

const SIGNS = {
  stopped: '✔',
  started: '✔',
  running: '✔',
  'already-off': '·',
  'left-off': '·',
  'left-running': '!',
  'not-started': '!',
  'not-stopped': '✖',
} as const

/** Prints one line per machine, and returns the same for `--json`. */
export function reportMachines(
  { print }: Call<unknown>,
  results: readonly MachineResult<keyof typeof SIGNS>[],
): readonly MachineResult<string>[] {
  const machines = results.map((result) => ({ ...result, reason: result.reason && redact(result.reason) }))
  for (const { name, outcome, reason } of machines)
    print(`${SIGNS[outcome]} ${name}: ${outcome.replace('-', ' ')}${reason ? ` (${visible(reason)})` : ''}\n`)
  return machines
}

/** Turns an interruption into its exit status. */
export async function unlessInterrupted(call: Call<unknown>, run: () => Promise<number>): Promise<number> {
  try {
    return await run()
  } catch (error) {
    if (!call.terminal.interrupted.aborted) throw error
    call.printError('! Interrupted. It is safe to run `maintenance start` or `maintenance end` again.\n')
    return INTERRUPTED
  }
}
