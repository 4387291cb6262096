import { Problem } from '../../../src/core/base/problem.ts'
import { markedMachine, ownerMark } from '../../../src/core/model/owner-mark.ts'
import type { Machine } from '../../../src/core/spec/cluster-spec.ts'
import { monotonicNow } from '../../../src/ports/clock.ts'
import { pending, waitFor } from '../../clients/wait-for.ts'
import type { ActionContext } from '../../executor/action.ts'
import type { Lan } from '../../lan/lan.ts'
import type { Placement, Power } from '../../lan/provider.ts'
import type { ProxmoxApi, ProxmoxVm } from './api.ts'
import { proxmoxApi } from './connect.ts'
import { offlineNodes, readNodes } from './nodes.ts'
import { isBeingCreated, ownedVm, vmPath } from './owned-vm.ts'
import { taskOptions } from './running-tasks.ts'

/** The HA manager works in rounds of 10 s. */
const HA_START_WITHIN_MS = 2 * 60_000

/** @throws Problem `proxmox.vmid-taken` if the VM with the machine's ID lacks the ownership marker. */
export async function vmPower(machine: Machine, lan: Lan): Promise<Power | undefined> {
  const provider = machine.kind === 'vm' ? lan.spec.providers[machine.provider] : undefined
  if (machine.kind !== 'vm' || provider === undefined) return undefined
  const api = proxmoxApi(lan, provider.connection)
  const vm = await ownedVm(api, { machine: machine.name, vmid: machine.vmid, mark: ownerMark(lan.spec, machine.name) })
  return vm === undefined || isBeingCreated(vm) ? undefined : powerOf(api, vm, lan)
}

export async function locateVms(connection: string, lan: Lan): Promise<Placement> {
  const { spec } = lan
  const api = proxmoxApi(lan, connection)
  const { read, unread } = await api.vms(offlineNodes(await readNodes(api)))
  const listed = new Map(
    spec.machines.flatMap((machine) =>
      machine.kind === 'vm' && spec.providers[machine.provider]?.connection === connection
        ? [[machine.vmid, machine.name] as const]
        : [],
    ),
  )
  const nodes = new Map(
    [...listed].flatMap(([vmid, name]) => {
      const node = read.find((vm) => vm.vmid === vmid)?.node ?? unread.get(vmid)
      return node === undefined ? [] : [[name, node] as const]
    }),
  )
  const strays = read.flatMap((vm) => {
    const [name] = vm.description.split('\n').flatMap((line) => markedMachine(spec, line) ?? [])
    if (name === undefined || listed.get(vm.vmid) === name) return []
    const address = /(?:^|,)ip=([^/,]+)/.exec(String(vm.config['ipconfig0']))?.[1]
    return [{ name, vmid: vm.vmid, address, power: powerOf(api, vm, lan) }]
  })
  return { nodes, strays, unread: new Map([...unread].filter(([vmid]) => !listed.has(vmid))) }
}

function powerOf(api: ProxmoxApi, vm: ProxmoxVm, lan: Lan): Power {
  return {
    isHaManaged: vm.haState !== undefined,
    node: vm.node,
    isRunning: vm.running,
    start: (context) => powerOn(api, vm, lan, context),
    shutDown(context) {
      const timeout = Math.max(1, Math.ceil((context.deadline - monotonicNow(lan.clock)) / 1_000))
      return requestShutdown(api, vm, { timeout }, lan, context)
    },
  }
}

/**
 * Starts a VM. It is not an error if a user, or an earlier request whose response was lost, has started it already.
 * @throws Problem `proxmox.vm-off` if the HA manager has given up on it.
 */
export async function powerOn(api: ProxmoxApi, vm: ProxmoxVm, lan: Lan, context: ActionContext): Promise<void> {
  assertNoHaError(vm)
  try {
    await api.change('POST', `${vmPath(vm)}/status/start`, {}, taskOptions(lan, context))
  } catch (error) {
    if (!(error instanceof Problem) || !/already running/.test(error.what)) throw error
  }
  // For an HA-managed VM, the task only queues a request. If the VM stays off, the step's check reports it.
  const { signal } = context
  await waitFor(lan.clock, { signal, withinMs: HA_START_WITHIN_MS, orElse: () => undefined }, async () => {
    const now = await api.findVm(vm.vmid)
    if (now?.running !== false) return undefined
    assertNoHaError(now)
    return pending(`waiting for VM ${vm.vmid} to start`)
  })
}

function assertNoHaError(vm: ProxmoxVm): void {
  if (vm.running || vm.haState !== 'error') return
  throw new Problem({
    code: 'proxmox.vm-off',
    what: `VM ${vm.vmid} is off on ${vm.node}, and the HA manager has given up on it`,
    remedy: `Fix the error of its last start task. ${haErrorRemedy(vm)}`,
    next: 'apply',
    retry: 'later',
  })
}

/** Clearing the HA state `error` needs Sys.Console on /, which the token does not have. */
export function haErrorRemedy({ node, vmid }: Pick<ProxmoxVm, 'node' | 'vmid'>): string {
  return `As root on ${node}, run \`ha-manager set vm:${vmid} --state disabled\`, and once \`ha-manager status\` shows that, \`ha-manager set vm:${vmid} --state started\`.`
}

/** Shuts a VM down, and powers it off if the guest takes longer than `graceSeconds`. */
export function shutDown(
  api: ProxmoxApi,
  vm: ProxmoxVm,
  graceSeconds: number,
  lan: Lan,
  context: ActionContext,
): Promise<void> {
  return requestShutdown(api, vm, { timeout: graceSeconds, forceStop: 1 }, lan, context)
}

async function requestShutdown(
  api: ProxmoxApi,
  vm: ProxmoxVm,
  parameters: { readonly timeout: number; readonly forceStop?: 1 },
  lan: Lan,
  context: ActionContext,
): Promise<void> {
  const { signal, deadline } = context
  await api.change('POST', `${vmPath(vm)}/status/shutdown`, parameters, taskOptions(lan, context))
  // For an HA-managed VM, the task only queues a request.
  await waitFor(lan.clock, { signal, deadline }, async () =>
    (await api.findVm(vm.vmid))?.running === true ? pending(`waiting for VM ${vm.vmid} to stop`) : undefined,
  )
}
