import { Problem } from '../../../src/core/model/problem.ts'
import type { ActionContext } from '../../executor/action.ts'
import type { Lan } from '../../lan/lan.ts'
import type { ProxmoxApi, ProxmoxVm } from './api.ts'
import { vmPath } from './owned-vm.ts'

const POLL_MS = 2_000
/** The HA manager works in rounds of 10 s. */
const HA_START_WITHIN_MS = 2 * 60_000

/** Starts a VM. It is not an error if a user, or an earlier request whose response was lost, has started it already. */
export async function powerOn(api: ProxmoxApi, vm: ProxmoxVm, lan: Lan, context: ActionContext): Promise<void> {
  const { signal, deadline } = context
  try {
    await api.change('POST', `${vmPath(vm)}/status/start`, {}, { timeoutMs: deadline - lan.clock.now(), signal })
  } catch (error) {
    if (!(error instanceof Problem) || !/already running/.test(error.what)) throw error
  }
  // For an HA-managed VM, the task only queues a request. If the VM stays off, the step's check reports it.
  const until = lan.clock.now() + HA_START_WITHIN_MS
  while ((await api.findVm(vm.vmid))?.running === false && lan.clock.now() < until)
    await lan.clock.sleep(POLL_MS, signal)
}

/** Shuts a VM down, and powers it off if the guest takes longer than `graceSeconds`. */
export async function shutDown(
  api: ProxmoxApi,
  vm: ProxmoxVm,
  graceSeconds: number,
  lan: Lan,
  { signal, deadline }: ActionContext,
): Promise<void> {
  const options = { timeoutMs: deadline - lan.clock.now(), signal }
  await api.change('POST', `${vmPath(vm)}/status/shutdown`, { timeout: graceSeconds, forceStop: 1 }, options)
  // For an HA-managed VM, the task only queues a request.
  while ((await api.findVm(vm.vmid))?.running === true) await lan.clock.sleep(POLL_MS, signal)
}
