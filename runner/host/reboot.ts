import { Problem } from '../../src/core/model/problem.ts'
import type { SshTarget } from '../../src/core/model/steps/host.ts'
import type { Lan } from '../lan/lan.ts'
import { awaitKubelet } from './kubelet-alive.ts'
import { REBOOTED_WITHIN_MS } from './reboot-gate.ts'
import type { ActionContext } from '../executor/action.ts'

/** /run is a tmpfs, so the file is gone after the reboot. */
const RESTART = 'touch /run/slipway-restart && systemctl reboot'
const RESTARTED = '[ ! -e /run/slipway-restart ]'
const LOGIN_TIMEOUT_MS = 15_000
const POLL_INTERVAL_MS = 2_000

/**
 * Reboots a host and waits for it and, on a node, for its kubelet.
 * @param reason - Completes "after rebooting for".
 * @throws Problem `host.restart`, `host.not-back`
 */
export async function rebootHost(target: SshTarget, lan: Lan, context: ActionContext, reason: string): Promise<void> {
  const { machine } = target
  const succeeds = (script: string) =>
    lan.remote
      .run(target, script, {}, { timeoutMs: LOGIN_TIMEOUT_MS, signal: context.signal })
      .then(({ exit }) => exit === 0)
      .catch((error: unknown) => {
        // The host may go down before it responds, and stays unreachable until it has booted.
        if (error instanceof Problem && /^ssh\.(unreachable|lost|login|no-sudo)$/.test(error.code)) return undefined
        throw error
      })
  context.progress('restarting')
  const deadline = lan.clock.now() + REBOOTED_WITHIN_MS
  if ((await succeeds(RESTART)) === false)
    throw new Problem({
      code: 'host.restart',
      what: `${machine} could not be rebooted`,
      where: machine,
      remedy: `Find out why \`systemctl reboot\` fails on ${machine}, then comment \`/slipway apply\`.`,
      retry: 'later',
    })
  while (!(await succeeds(RESTARTED))) {
    if (lan.clock.now() > deadline)
      throw new Problem({
        code: 'host.not-back',
        what: `${machine} did not come back within ${REBOOTED_WITHIN_MS / 60_000} minutes after rebooting for ${reason}`,
        where: machine,
        remedy: 'Check its console, then comment `/slipway apply`. No other machine is rebooted until it is back.',
        retry: 'later',
      })
    await lan.clock.sleep(POLL_INTERVAL_MS, context.signal)
  }
  await awaitKubelet(machine, lan, context, REBOOTED_WITHIN_MS)
}
