// Reads and changes the power state of one machine.
import { networkInterfaces } from 'node:os'
import { isProblem, Problem } from '../../../src/core/base/problem.ts'
import { ownerMark } from '../../../src/core/model/owner-mark.ts'
import { allowedId } from '../../../src/core/model/runner-policy.ts'
import type { Machine } from '../../../src/core/spec/cluster-spec.ts'
import { pending, waitFor } from '../../clients/wait-for.ts'
import type { ActionContext } from '../../executor/action.ts'
import { EXIT } from '../../host/exit-status.ts'
import { probeHost } from '../../host/probe-host.ts'
import { tryScript } from '../../host/run-script.ts'
import { shellScript } from '../../host/shell-script.ts'
import { targetOf } from '../../host/ssh-target.ts'
import type { Power } from '../../lan/provider.ts'
import { attempt, type Session } from './session.ts'

const POWER_OFF = shellScript('workflows/maintenance/scripts/power-off.sh')
const LOGIN_TIMEOUT_MS = 15_000
const ID_NOT_ALLOWED = 'is not in `allow.vmids`'

export type PowerState =
  | { readonly kind: 'vm'; readonly power: Power }
  /** An existing host, which has no switch. */
  | { readonly kind: 'host' }
  /** The provider did not respond. */
  | { readonly kind: 'unknown'; readonly reason: string }
  /** The VM is missing, is not Slipway's, or `runner.yaml` does not allow it. */
  | { readonly kind: 'off-limits'; readonly reason: string }

export async function readPower(session: Session, machine: Machine, withinMs: number): Promise<PowerState> {
  const { lan, config } = session
  if (machine.kind !== 'vm') return { kind: 'host' }
  const { vmid } = machine
  if (!allowedId(vmid, config.allow.vmids)) return offLimits(vmid, ID_NOT_ALLOWED)
  const power = await attempt(session, withinMs, () => lan.providers[machine.kind].power(machine, lan))
  if (isProblem(power, 'proxmox.vmid-taken')) return offLimits(vmid, "lacks this cluster's ownership marker")
  if (power instanceof Problem) return { kind: 'unknown', reason: power.what }
  if (power === undefined) return offLimits(vmid, 'does not exist, or the token cannot see it')
  return vmState(session, vmid, power)
}

/** The state of a VM that has this cluster's marker. */
export function vmState({ config: { allow } }: Session, vmid: number, power: Power): PowerState {
  if (!allowedId(vmid, allow.vmids)) return offLimits(vmid, ID_NOT_ALLOWED)
  if (!allow.nodes.includes(power.node)) return offLimits(vmid, `is on ${power.node}, which is not in \`allow.nodes\``)
  return { kind: 'vm', power }
}

function offLimits(vmid: number, why: string): PowerState {
  return { kind: 'off-limits', reason: `VM ${vmid} ${why}` }
}

export function isOff(state: PowerState): boolean {
  return state.kind === 'vm' && !state.power.isRunning
}

/** True if this process runs on the machine. Its address decides if SSH does not work. */
export async function isOwnMachine(session: Session, machine: Machine, withinMs: number): Promise<boolean> {
  const probe = await attempt(session, withinMs, () => probeHost(machine.name, session.lan))
  return probe instanceof Problem ? isOwnAddress(machine.address) : probe.isRunnerHost
}

export function isOwnAddress(address: string | undefined): boolean {
  return Object.values(networkInterfaces()).some((own) => own?.some((one) => one.address === address))
}

/**
 * Shuts a machine down from the inside, and waits until it has left the network. sshd stops much earlier than that.
 * @throws Problem `maintenance.not-stopped`, or from SSH.
 */
export async function powerOffOverSsh({ lan }: Session, machine: Machine, context: ActionContext): Promise<void> {
  const target = targetOf(machine, lan)
  const notStopped = (what: string): Problem => new Problem({ code: 'maintenance.not-stopped', what, retry: 'later' })
  // The host may go down before it responds.
  const { exit, stderr, problem } = await tryScript(lan, target, POWER_OFF, {
    timeoutMs: LOGIN_TIMEOUT_MS,
    signal: context.signal,
    parameters: { MARK: ownerMark(lan.spec, machine.name) },
    tolerate: ['ssh.lost'],
  })
  if (exit === EXIT.NOT_OWNED) throw notStopped("the host lacks this cluster's ownership marker")
  if (exit !== 0 && problem === undefined) throw notStopped(`\`systemctl poweroff\` failed: ${stderr.trim()}`)
  await waitFor(lan.clock, context, async () =>
    (await lan.remote.isAddressInUse(target.address, target.port))
      ? pending(`waiting for ${machine.name} to power off`, notStopped('it is still on the network'))
      : undefined,
  )
}
