import { isProblem } from '../../../src/core/base/problem.ts'
import { repeatRead } from '../../clients/repeat-read.ts'
import type { Action } from '../../executor/action.ts'
import type { Lan } from '../../lan/lan.ts'
import { probeHost } from '../probe-host.ts'
import { REBOOTED_WITHIN_MS, rebootGate } from '../reboot-gate.ts'
import { rebootHost } from '../reboot.ts'
import { isConnectionFailure, runScript } from '../run-script.ts'
import { shellScript } from '../shell-script.ts'

const BEFORE_REBOOT = shellScript('host/reboot/scripts/before-reboot.sh')
const SCRIPT_TIMEOUT_MS = 30_000

export const rebootHostAction: Action<'reboot-host', Lan> = {
  // Quorum is awaited first, and after the reboot the machine, its kubelet and etcd.
  timeoutMs: 4 * REBOOTED_WITHIN_MS,
  async check({ target, bootId }, lan) {
    return (await probeHost(target.machine, lan)).bootId === bootId ? 'needed' : 'done'
  },
  async apply({ target, mark }, lan, context) {
    const awaitEtcdHealthy = await rebootGate(target.machine, lan, context)
    const checkHost = (): Promise<string> =>
      runScript(lan, target, BEFORE_REBOOT, {
        timeoutMs: SCRIPT_TIMEOUT_MS,
        signal: context.signal,
        mark,
        failure: {
          operation: `checking ${target.machine} before its reboot`,
          code: 'host.restart',
          remedy: 'Let a running installation finish. Complete an interrupted one with `dpkg --configure -a`.',
          next: 'apply',
        },
      })
    const isTransient = (error: unknown): boolean => isConnectionFailure(error) || isProblem(error, 'host.restart')
    await repeatRead(lan.clock, checkHost, isTransient, context.signal)
    await rebootHost(target, lan, context, 'maintenance')
    await awaitEtcdHealthy?.()
  },
}
