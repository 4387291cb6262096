import { Problem } from '../../src/core/model/problem.ts'
import type { Step } from '../../src/core/model/step.ts'
import type { Action } from '../executor/action.ts'
import type { Lan } from '../lan/lan.ts'
import { scriptProblem } from './script-problem.ts'
import { EXIT } from './exit-status.ts'
import { shellScript } from './shell-script.ts'

const MOUNT = shellScript('host/scripts/mount-disks.sh')

/** Formatting and growing write little data, even on disks of several terabytes. */
const TIMEOUT_MS = 10 * 60_000
const CHECK_TIMEOUT_MS = 60_000

const HINT = {
  code: 'host.disk',
  remedy:
    'Fix the reported error on the machine, then comment `/slipway apply`. A disk that holds data is never formatted.',
} as const

export const mountDisks: Action<'mount-disks', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check(step, lan, context) {
    const { machine } = step.target
    const result = await lan.remote.run(step.target, MOUNT, parameters(step, lan, 'check'), {
      timeoutMs: CHECK_TIMEOUT_MS,
      signal: context.signal,
    })
    if (result.exit !== 0 || !/^settled check$/m.test(result.stdout))
      throw scriptProblem(machine, `inspecting the disks of ${machine}`, result, HINT)
    return /^needed /m.test(result.stdout) ? 'needed' : 'done'
  },
  async apply(step, lan, context) {
    const { machine } = step.target
    const result = await lan.remote.run(step.target, MOUNT, parameters(step, lan, 'apply'), {
      timeoutMs: TIMEOUT_MS,
      signal: context.signal,
    })
    const message = `${machine}: ${result.stderr.trim().replace(/^error: /, '')}`
    if (result.exit === EXIT.DISK_OCCUPIED)
      throw new Problem({
        code: 'host.disk-occupied',
        what: message,
        where: machine,
        remedy:
          'No data was lost or hidden. Move the files, or wipe the disk if its data is not needed (`wipefs --all DISK && dd if=/dev/zero of=DISK bs=4096 count=1`). Then comment `/slipway apply`.',
        retry: 'later',
      })
    if (result.exit === EXIT.NO_DISK)
      throw new Problem({
        code: 'host.no-disk',
        what: message,
        where: machine,
        remedy: `Check the VM's hardware. If the disk is pending, restart ${machine}. Then comment \`/slipway apply\`.`,
        retry: 'later',
      })
    if (result.exit !== 0) throw scriptProblem(machine, `mounting the disks of ${machine}`, result, HINT)
  },
}

function parameters(
  { mark, disks }: Step<'mount-disks'>,
  lan: Lan,
  mode: 'check' | 'apply',
): Readonly<Record<string, string>> {
  return {
    MODE: mode,
    FENCE: String(lan.fence),
    MARK: mark,
    DISKS: disks.map(({ purpose, path, sizeGiB }) => `${purpose} ${path} ${sizeGiB}`).join('\n'),
  }
}
