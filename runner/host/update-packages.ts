import { Problem } from '../../src/core/model/problem.ts'
import type { Step } from '../../src/core/model/step.ts'
import type { SshTarget } from '../../src/core/model/steps/host.ts'
import type { Action, ActionContext } from '../executor/action.ts'
import type { Lan } from '../clients/lan.ts'
import { isJoined } from './is-joined.ts'
import { awaitKubelet } from '../cluster/kubelet-alive.ts'
import { REBOOTED_WITHIN_MS, rebootGate } from '../cluster/reboot-gate.ts'
import { scriptProblem } from './script-problem.ts'
import { shellScript } from './shell-script.ts'

const UPDATE = shellScript('host/scripts/update-packages.sh')
/** /run is a tmpfs, so the file is gone after the reboot. */
const RESTART = 'touch /run/slipway-restart && systemctl reboot'
const RESTARTED = '[ ! -e /run/slipway-restart ]'

/** Allows for a few hundred packages on a slow disk, including modules built for a new kernel. */
const INSTALL_TIMEOUT_MS = 30 * 60_000
/** After a reboot, the machine, its kubelet and etcd are awaited in turn. */
const TIMEOUT_MS = INSTALL_TIMEOUT_MS + 3 * REBOOTED_WITHIN_MS
const CHECK_TIMEOUT_MS = 2 * 60_000
const LOGIN_TIMEOUT_MS = 15_000
const POLL_INTERVAL_MS = 2_000

const HINT = {
  code: 'host.update',
  remedy: 'Fix the reported error on the machine, then comment `/slipway apply`. Installed updates are not repeated.',
} as const

export const updatePackages: Action<'update-packages', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check(step, lan, context) {
    if (step.onlyNew === true && (await isJoined(step.target, lan, context))) return 'done'
    const { machine } = step.target
    const result = await lan.remote.run(step.target, UPDATE, parameters(step, lan, 'check'), {
      timeoutMs: CHECK_TIMEOUT_MS,
      signal: context.signal,
    })
    if (result.exit !== 0 || !/^settled check$/m.test(result.stdout))
      throw scriptProblem(machine, `checking ${machine} for updates`, result, HINT)
    return /^needed /m.test(result.stdout) ? 'needed' : 'done'
  },
  async apply(step, lan, context) {
    const { machine } = step.target
    const awaitEtcdHealthy = await rebootGate(machine, lan, context)
    context.progress('installing updates')
    const result = await lan.remote.run(step.target, UPDATE, parameters(step, lan, 'apply'), {
      timeoutMs: INSTALL_TIMEOUT_MS,
      signal: context.signal,
    })
    if (result.exit !== 0) throw scriptProblem(machine, `updating ${machine}`, result, HINT)
    if (/^changed restart$/m.test(result.stdout)) await restart(step.target, lan, context)
    await awaitEtcdHealthy?.()
  },
}

function parameters(
  { mark, which }: Step<'update-packages'>,
  lan: Lan,
  mode: 'check' | 'apply',
): Readonly<Record<string, string>> {
  return {
    MODE: mode,
    FENCE: String(lan.fence),
    MARK: mark,
    WHICH: which,
    NOW: String(Math.round(lan.clock.now() / 1_000)),
  }
}

/** @throws Problem `host.not-back` */
async function restart(target: SshTarget, lan: Lan, context: ActionContext): Promise<void> {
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
        what: `${machine} did not come back within ${REBOOTED_WITHIN_MS / 60_000} minutes after rebooting for updates`,
        where: machine,
        remedy: 'Check its console, then comment `/slipway apply`. No other machine is rebooted until it is back.',
        retry: 'later',
      })
    await lan.clock.sleep(POLL_INTERVAL_MS, context.signal)
  }
  await awaitKubelet(machine, lan, context, REBOOTED_WITHIN_MS)
}
