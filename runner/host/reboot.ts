import { Problem } from '../../src/core/base/problem.ts'
import type { SshTarget } from '../../src/core/model/steps/host.ts'
import { pending, waitFor } from '../clients/wait-for.ts'
import type { Lan } from '../lan/lan.ts'
import { awaitKubelet } from './kubelet-alive.ts'
import { REBOOTED_WITHIN_MS } from './reboot-gate.ts'
import type { ActionContext } from '../executor/action.ts'
import { runScript, tryScript } from './run-script.ts'

/** /run is a tmpfs, so this file is gone after the reboot. It comes first, because RESTART may be lost before it runs. */
const MARK_BOOT = 'touch /run/slipway-boot'
/** Its file tells a later run that the host is going down. */
const RESTART = 'touch /run/slipway-restart && systemctl reboot'
const RESTARTED = '[ ! -e /run/slipway-boot ]'
const LOGIN_TIMEOUT_MS = 15_000

/**
 * Reboots a host and waits for it and, on a node, for its kubelet.
 * @param reason - Completes "after rebooting for".
 * @throws Problem `host.restart`, `host.not-back`
 */
export async function rebootHost(target: SshTarget, lan: Lan, context: ActionContext, reason: string): Promise<void> {
  const { machine } = target
  const options = { timeoutMs: LOGIN_TIMEOUT_MS, signal: context.signal }
  context.progress('restarting')
  await runScript(lan, target, MARK_BOOT, {
    ...options,
    failure: {
      operation: `rebooting ${machine}`,
      code: 'host.restart',
      remedy: `Check that /run is writable on ${machine}.`,
    },
  })
  // The host may go down before it responds, and stays unreachable until it has booted.
  const restart = await tryScript(lan, target, RESTART, { ...options, tolerate: ['ssh.lost'] })
  const whileBooting = { ...options, tolerate: ['ssh.unreachable', 'ssh.lost', 'ssh.login', 'ssh.no-sudo'] }
  if (restart.exit !== 0 && restart.problem === undefined)
    throw new Problem({
      code: 'host.restart',
      what: `${machine} could not be rebooted`,
      where: machine,
      remedy: `Find out why \`systemctl reboot\` fails on ${machine}.`,
      next: 'apply',
      retry: 'later',
    })
  await waitFor(lan.clock, { ...context, withinMs: REBOOTED_WITHIN_MS }, async () => {
    if ((await tryScript(lan, target, RESTARTED, whileBooting)).exit === 0) return undefined
    return pending('restarting', {
      code: 'host.not-back',
      what: `${machine} did not come back within ${REBOOTED_WITHIN_MS / 60_000} minutes after rebooting for ${reason}`,
      where: machine,
      remedy: 'Check its console. No other machine is rebooted until it is back.',
      next: 'apply',
    })
  })
  await awaitKubelet(machine, lan, context, REBOOTED_WITHIN_MS)
}
