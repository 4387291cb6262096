import { Problem } from '../../src/core/model/problem.ts'
import type { Step } from '../../src/core/model/step.ts'
import type { SshTarget } from '../../src/core/model/steps/host.ts'
import type { Action, ActionContext } from '../executor/action.ts'
import type { Lan } from '../clients/lan.ts'
import type { RemoteResult } from '../clients/remote.ts'
import { awaitedProvider } from '../providers/index.ts'
import { EXIT } from './exit-status.ts'
import { shellScript } from './shell-script.ts'

/** Five minutes for a boot, more for large machines; cloud-init takes its time after that. */
const TIMEOUT_MS = 15 * 60_000
const LOGIN_TIMEOUT_MS = 30_000
const LOOK_AGAIN_MS = 1_000
/** A VM takes them from its cloud-init drive when it starts. */
const CORRECTED = 'What you correct in the file reaches its VM when that is switched off before the next plan.'
const SILENT: ReadonlySet<string> = new Set(['ssh.unreachable', 'ssh.lost'])
const REFUSED: ReadonlySet<string> = new Set(['ssh.login', 'ssh.no-sudo'])

const LOOK = shellScript('host/scripts/cloud-init-status.sh')

const MAC_ADDRESSES = 'cat /sys/class/net/*/address'

export const awaitHost: Action<'await-host', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check(step, lan, context) {
    if (step.target.hostKey.from === 'recorded' && lan.keys.hostKey(step.target.machine) === undefined) return 'needed'
    const result = await look(step, LOOK, lan, context)
    return !(result instanceof Problem) && result.exit === 0 ? 'done' : 'needed'
  },
  async apply(step, lan, context) {
    const { target } = step
    if (target.hostKey.from === 'recorded' && lan.keys.hostKey(target.machine) === undefined)
      await recordHostKey(step, lan, context)
    context.progress('booted, waiting for cloud-init')
    for (;;) {
      const result = await look(step, LOOK, lan, context)
      if (!(result instanceof Problem)) {
        if (result.exit === 0) return
        if (result.exit === EXIT.CLOUD_INIT_FAILED) throw cloudInitProblem(target, result)
      }
      if (lan.clock.now() > context.deadline - LOGIN_TIMEOUT_MS) {
        if (result instanceof Problem && REFUSED.has(result.code)) throw result
        throw new Problem({
          code: 'host.unreachable',
          what: `${target.machine} (${target.address}) does not answer SSH, or cloud-init does not end`,
          where: target.machine,
          remedy: awaitedProvider(step).unreachableRemedy,
          retry: 'later',
        })
      }
      await lan.clock.sleep(LOOK_AGAIN_MS, context.signal)
    }
  },
}

function cloudInitProblem({ machine, address }: SshTarget, { stderr }: RemoteResult): Problem {
  const said = stderr.split('\n').filter((line) => line.trim() !== '')
  return new Problem({
    code: 'host.cloud-init',
    what: `cloud-init did not succeed on ${machine}: ${said.slice(-4).join(' · ')}`,
    where: machine,
    // cloud-init says the same until the next boot, whatever has been mended.
    remedy: `Log in on ${machine} (${address}), see /var/log/cloud-init-output.log, mend what it names and restart the machine; then comment \`/slipway apply\`.`,
    retry: 'later',
  })
}

/** One login, or why it does not work yet. */
async function look(
  step: Step<'await-host'>,
  script: string,
  lan: Lan,
  context: ActionContext,
): Promise<RemoteResult | Problem> {
  try {
    return await lan.remote.run(step.target, script, {}, { timeoutMs: LOGIN_TIMEOUT_MS, signal: context.signal })
  } catch (error) {
    if (!(error instanceof Problem)) throw error
    // A VM's sshd may be up before cloud-init has put the keys in place; on an existing machine a person has to do that.
    if (SILENT.has(error.code) || (step.vm !== undefined && REFUSED.has(error.code))) return error
    throw error
  }
}

/**
 * Trusts a new VM's host key on first use. The key is recorded only after a login has shown that the guest has the VM's MAC
 * address, so an address conflict cannot leave another machine's key in the keystore.
 */
async function recordHostKey(step: Step<'await-host'>, lan: Lan, context: ActionContext): Promise<void> {
  const { target } = step
  const provider = awaitedProvider(step)
  for (;;) {
    const mac = await provider.expectedMacAddress(step, lan)
    const offered = await lan.remote.offeredHostKey(target.address, target.port, context.signal)
    const login = offered === undefined ? undefined : await firstLogin(step, offered, lan, context)
    if (offered !== undefined && login !== undefined && !(login instanceof Problem)) {
      assertMac(target, mac, login.stdout)
      lan.keys.recordHostKey(target.machine, offered)
      return
    }
    context.progress(offered === undefined ? 'booting' : 'waiting for the first login')
    if (login instanceof Problem && REFUSED.has(login.code) && lan.clock.now() > context.deadline - LOGIN_TIMEOUT_MS)
      throw login
    if (lan.clock.now() > context.deadline - LOGIN_TIMEOUT_MS)
      throw new Problem({
        code: 'host.unreachable',
        what: `${target.machine} (${target.address}) does not answer SSH`,
        where: target.machine,
        remedy: `${provider.unreachableRemedy} ${CORRECTED}`,
        retry: 'later',
      })
    await lan.clock.sleep(LOOK_AGAIN_MS, context.signal)
  }
}

/** Logs in with the offered host key pinned, and lists the guest's MAC addresses. */
async function firstLogin(
  step: Step<'await-host'>,
  key: string,
  lan: Lan,
  context: ActionContext,
): Promise<RemoteResult | Problem> {
  try {
    return await look(
      { ...step, target: { ...step.target, hostKey: { from: 'spec', key } } },
      MAC_ADDRESSES,
      lan,
      context,
    )
  } catch (error) {
    // cloud-init regenerates host keys during the first boot, before it installs the login key.
    if (error instanceof Problem && error.code === 'ssh.host-key-changed') return error
    throw error
  }
}

function assertMac({ machine, address }: SshTarget, mac: string | undefined, guestMacs: string): void {
  if (mac !== undefined && guestMacs.toLowerCase().split(/\s+/).includes(mac)) return
  throw new Problem({
    code: 'host.wrong-address',
    what: `the machine at ${address} is not ${machine}: it does not have the MAC address of the VM's net0 (${mac ?? 'none'})`,
    where: machine,
    remedy: `Find out which machine uses ${address}, or give ${machine} another address. ${CORRECTED}`,
    retry: 'later',
  })
}
