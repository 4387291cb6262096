import { Problem } from '../../src/core/model/problem.ts'
import type { Step } from '../../src/core/model/step.ts'
import type { SshTarget } from '../../src/core/model/steps/host.ts'
import type { Action, ActionContext } from '../executor/action.ts'
import type { Lan } from '../lan/lan.ts'
import type { RemoteResult } from '../clients/remote.ts'
import { EXIT } from './exit-status.ts'
import { shellScript } from './shell-script.ts'
import type { Provider } from '../lan/provider.ts'

/** Allows five minutes for the boot, more on large machines, and then time for cloud-init. */
const TIMEOUT_MS = 15 * 60_000
const LOGIN_TIMEOUT_MS = 30_000
const POLL_INTERVAL_MS = 1_000
/** A VM reads its network settings from the cloud-init drive when it starts. */
const APPLYING_CORRECTIONS = 'To apply corrected settings from the spec, stop the VM before the next plan.'
const UNREACHABLE_CODES: ReadonlySet<string> = new Set(['ssh.unreachable', 'ssh.lost'])
const LOGIN_DENIED_CODES: ReadonlySet<string> = new Set(['ssh.login', 'ssh.no-sudo'])

const CLOUD_INIT_STATUS = shellScript('host/scripts/cloud-init-status.sh')

const MAC_ADDRESSES = 'cat /sys/class/net/*/address'

export const awaitHost: Action<'await-host', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check(step, lan, context) {
    if (step.target.hostKey.from === 'recorded' && lan.keys.hostKey(step.target.machine) === undefined) return 'needed'
    const result = await tryScript(step, CLOUD_INIT_STATUS, lan, context)
    return !(result instanceof Problem) && result.exit === 0 ? 'done' : 'needed'
  },
  async apply(step, lan, context) {
    const { target } = step
    if (target.hostKey.from === 'recorded' && lan.keys.hostKey(target.machine) === undefined)
      await recordHostKey(step, lan, context)
    context.progress('booted, waiting for cloud-init')
    for (;;) {
      const result = await tryScript(step, CLOUD_INIT_STATUS, lan, context)
      if (!(result instanceof Problem)) {
        if (result.exit === 0) return
        if (result.exit === EXIT.CLOUD_INIT_FAILED) throw cloudInitProblem(target, result)
      }
      if (lan.clock.now() > context.deadline - LOGIN_TIMEOUT_MS) {
        if (result instanceof Problem && LOGIN_DENIED_CODES.has(result.code)) throw result
        throw new Problem({
          code: 'host.unreachable',
          what: `${target.machine} (${target.address}) is unreachable over SSH, or cloud-init has not finished`,
          where: target.machine,
          remedy: awaitedProvider(step, lan).unreachableRemedy,
          retry: 'later',
        })
      }
      await lan.clock.sleep(POLL_INTERVAL_MS, context.signal)
    }
  },
}

function cloudInitProblem({ machine, address }: SshTarget, { stderr }: RemoteResult): Problem {
  const lines = stderr.split('\n').filter((line) => line.trim() !== '')
  return new Problem({
    code: 'host.cloud-init',
    what: `cloud-init failed on ${machine}: ${lines.slice(-4).join(' · ')}`,
    where: machine,
    // cloud-init keeps reporting the failure until the next boot, even after the cause is fixed.
    remedy: `Log in to ${machine} (${address}), fix the error in /var/log/cloud-init-output.log and reboot. Then comment \`/slipway apply\`.`,
    retry: 'later',
  })
}

/** Runs a script. Returns the problem instead of throwing it if the login may work later. */
async function tryScript(
  step: Step<'await-host'>,
  script: string,
  lan: Lan,
  context: ActionContext,
): Promise<RemoteResult | Problem> {
  try {
    return await lan.remote.run(step.target, script, {}, { timeoutMs: LOGIN_TIMEOUT_MS, signal: context.signal })
  } catch (error) {
    if (!(error instanceof Problem)) throw error
    // A VM's sshd may start before cloud-init has installed the keys. On an existing host, only the user can install
    // them.
    if (UNREACHABLE_CODES.has(error.code) || (step.vm !== undefined && LOGIN_DENIED_CODES.has(error.code))) return error
    throw error
  }
}

/**
 * Trusts a new VM's host key on first use. The key is recorded only after a login has shown that the guest has the VM's MAC
 * address, so an address conflict cannot leave another machine's key in the keystore.
 */
async function recordHostKey(step: Step<'await-host'>, lan: Lan, context: ActionContext): Promise<void> {
  const { target } = step
  const provider = awaitedProvider(step, lan)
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
    if (
      login instanceof Problem &&
      LOGIN_DENIED_CODES.has(login.code) &&
      lan.clock.now() > context.deadline - LOGIN_TIMEOUT_MS
    )
      throw login
    if (lan.clock.now() > context.deadline - LOGIN_TIMEOUT_MS)
      throw new Problem({
        code: 'host.unreachable',
        what: `${target.machine} (${target.address}) is unreachable over SSH`,
        where: target.machine,
        remedy: `${provider.unreachableRemedy} ${APPLYING_CORRECTIONS}`,
        retry: 'later',
      })
    await lan.clock.sleep(POLL_INTERVAL_MS, context.signal)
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
    return await tryScript(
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
    remedy: `Find out which machine uses ${address}, or give ${machine} another address. ${APPLYING_CORRECTIONS}`,
    retry: 'later',
  })
}

function awaitedProvider({ vm }: Step<'await-host'>, { providers }: Lan): Provider<Lan> {
  return providers[vm === undefined ? 'host' : 'vm']
}
