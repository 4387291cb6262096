import { migrateVm } from './migrate.ts'
import { shutdownVm, startVm, stopVm, type PowerParameters } from './power.ts'
import type { HaResource, Vm } from './vm.ts'
import type { World } from './world.ts'

/** The defaults of a resource's `max_restart` and `max_relocate`. */
const MAX_RESTART = 1
const MAX_RELOCATE = 1
/** The user of the tasks that the HA manager starts. */
const MANAGER = 'root@pam'

/** `ha-manager add`, or `ha-manager set --state disabled` for a VM that is off, which clears the state `error`. */
export function manage(vm: Vm): void {
  const state = vm.running ? 'started' : 'stopped'
  vm.ha = { requested: state, state }
}

/** The field `ha` of `GET …/status/current`. */
export function haStatus({ ha }: Vm): Record<string, unknown> {
  return ha === undefined ? { managed: 0 } : { managed: 1, state: ha.state }
}

/**
 * Hands a start, shutdown or stop of a managed VM to the HA manager. The task only queues the request.
 * @returns The UPID, or `undefined` if the request does not go through HA.
 */
export function haRequest(
  world: World,
  vm: Vm,
  action: string,
  user: string,
  params: PowerParameters,
): string | undefined {
  const { ha, vmid } = vm
  if (ha === undefined || !['start', 'shutdown', 'stop'].includes(action)) return undefined
  const verb = action === 'start' ? 'start' : 'stop'
  return world.tasks.start(vm.node, `ha${verb}`, String(vmid), user, async (log) => {
    log(`Requesting HA ${verb} for VM ${vmid}`)
    if (ha.state === 'error') {
      if (verb === 'stop') return
      log(`service 'vm:${vmid}' in error state, must be disabled and fixed first`)
      throw new Error(`command 'ha-manager set vm:${vmid} --state started' failed: exit code 255`)
    }
    ha.requested = verb === 'start' ? 'started' : 'stopped'
    ha.stopTimeout = action === 'stop' ? 0 : Number(params['timeout'] ?? 60)
    wakeManager(world, vm)
  })
}

/** Lets the manager work in rounds until the VM has its requested state, or the state `error`. */
export function wakeManager(world: World, vm: Vm): void {
  const { ha } = vm
  if (ha === undefined) return
  ha.work ??= reconcile(world, vm, ha)
}

async function reconcile(world: World, vm: Vm, ha: HaResource): Promise<void> {
  const tried = new Set<string>()
  let failedStarts = 0
  for (;;) {
    await world.clock.work(world.durations.haRound)
    if (world.vms.get(vm.vmid)?.ha !== ha || ha.state === 'error') break
    if (vm.running === (ha.requested === 'started')) {
      ha.state = ha.requested
      break
    }
    if (vm.running) {
      ha.state = 'request_stop'
      const params = { timeout: ha.stopTimeout, forceStop: 1 }
      await world.tasks.waitFor((ha.stopTimeout === 0 ? stopVm : shutdownVm)(world, vm, MANAGER, params))
      if (vm.running) ha.state = 'error'
      continue
    }
    ha.state = 'started'
    await world.tasks.waitFor(startVm(world, vm, MANAGER))
    if (vm.running || ++failedStarts <= MAX_RESTART) continue
    failedStarts = 0
    tried.add(vm.node)
    const target = [...world.nodes.keys()].find((node) => !tried.has(node))
    if (target === undefined || tried.size > MAX_RELOCATE) ha.state = 'error'
    else {
      ha.state = 'migrate'
      // After a failed migration, the manager tries the old node again.
      await migrateVm(world, vm, target).catch(() => tried.add(target))
    }
  }
  delete ha.work
}
