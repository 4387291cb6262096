import { existsSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { fileKeystore, lockRunner } from '../../../../runner/index.ts'
import { Problem } from '../../../core/base/problem.ts'
import type { CommandSpec } from '../../command.ts'
import { describeService } from '../../service/describe-service.ts'
import { Systemd } from '../../service/systemd.ts'
import { type Service, type ServiceKind, SERVICES, unitHeader, unitName, unitText } from '../../service/unit.ts'

interface Options {
  readonly print?: boolean
  readonly force?: boolean
  readonly unitDirectory?: string
}

const UNIT_DIRECTORY = '/etc/systemd/system'

export const serviceInstall: CommandSpec<Options> = {
  arguments: '[service]',
  argumentText: '`up` or `runner` (default: `up` if it is set up, otherwise `runner`)',
  options: [
    ['--print', 'Print the unit and install nothing'],
    ['--force', 'Replace a unit that was written by hand or for another runner.yaml'],
    ['--unit-directory <directory>', `Where to write the unit (default: ${UNIT_DIRECTORY})`],
  ],
  details:
    'Writes `slipway-up.service` or `slipway-runner.service`, enables it and starts it. The service runs as the calling user, with the same `runner.yaml` and state, so other commands work beside it. Run it without sudo: it calls sudo itself. A second run restarts the service only if the unit changes.',
  output: '{ unit: string, file: string, text: string, changed: boolean, warnings: string[] }',
  exits: { 0: 'the service is running, or the unit was printed', 1: 'error' },
  async run(call) {
    const { args, options, terminal, print, printError, json } = call
    const { service, warnings } = await describeService(call, kindOf(args[0]))
    const unit = unitName(service.kind)
    const file = join(resolve(terminal.cwd, options.unitDirectory ?? UNIT_DIRECTORY), unit)
    const text = unitText(service)
    for (const warning of warnings) printError(`! ${warning}\n`)
    if (options.print === true) {
      print(text)
      json({ unit, file, text, changed: false, warnings })
      return 0
    }
    const before = existsSync(file) ? readFileSync(file, 'utf8') : undefined
    if (before !== undefined && options.force !== true) assertReplaceable(file, before, service)
    const systemd = new Systemd(terminal.environment)
    const { active, enabled } = systemd.state(unit)
    assertNoOtherRunner(systemd, service, active)

    const changed = text !== before
    if (changed) systemd.writeUnit(file, text)
    if (changed || !enabled || !active) systemd.enable(file)
    if (changed || !active) await systemd.restart(unit)
    print(`  ${changed ? `~ ${file}` : `  ${file} (unchanged)`}
✔ ${unit} is running as ${service.user}, and starts at boot.
  Read its log with: sudo journalctl --unit ${unit} --follow
`)
    json({ unit, file, text, changed, warnings })
    return 0
  },
}

function kindOf(argument: string | undefined): ServiceKind | undefined {
  if (argument === undefined || argument === 'up' || argument === 'runner') return argument
  throw new Problem({
    code: 'cli.option',
    what: `unknown service "${argument}"`,
    remedy: 'Use `up` or `runner`. For `slipway serve`, see docs/how-to/run-the-app.md.',
    retry: 'never',
  })
}

function assertReplaceable(file: string, text: string, { configFile }: Service): void {
  if (text.startsWith(unitHeader(configFile))) return
  throw new Problem({
    code: 'service.exists',
    what: `${file} was written by hand or for another runner.yaml`,
    remedy: 'Read it, and pass --force to replace it. One service can serve several repositories.',
    retry: 'never',
  })
}

/** The service would fail at every start beside a runner in a terminal, and would stop the other kind of service. */
function assertNoOtherRunner(systemd: Systemd, { kind, state }: Service, active: boolean): void {
  const other = unitName(SERVICES[kind].conflicts)
  const otherState = systemd.state(other)
  if (otherState.active || otherState.enabled)
    throw new Problem({
      code: 'service.exists',
      what: `${other} is in use, and cannot run beside ${unitName(kind)}`,
      remedy: `sudo systemctl disable --now ${other}`,
      retry: 'never',
    })
  if (!active) lockRunner(fileKeystore(state))[Symbol.dispose]()
}
