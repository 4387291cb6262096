import { failed } from './errors.ts'
import { vmOf } from './qemu-routes.ts'
import type { Call, Route } from './route.ts'
import type { Vm } from './vm.ts'

const AGENT = '/nodes/{node}/qemu/{vmid}/agent'
const NEEDS = ['/vms/{vmid}', 'VM.GuestAgent.Audit', 'VM.GuestAgent.Unrestricted', 'VM.Monitor'] as const

/** Guest agent commands. The agent's response is returned unchanged under `result`. */
export const agentRoutes: readonly Route[] = [
  { method: 'GET', path: `${AGENT}/network-get-interfaces`, needs: NEEDS, run: interfaces },
  command('POST', 'ping'),
  command('GET', 'get-host-name'),
  command('GET', 'get-osinfo'),
]

function command(method: Route['method'], name: string): Route {
  return {
    method,
    path: `${AGENT}/${name}`,
    needs: NEEDS,
    run: async (call) => {
      const { world } = call
      const vm = withAgent(call)
      if (world.machines.agent === undefined) throw failed(`agent command 'guest-${name}' is not simulated here`)
      const found = await world.machines.agent(world.machineId(vm.vmid), `guest-${name}`)
      if (found === undefined) throw failed('QEMU guest agent is not running')
      return { result: found.answer }
    },
  }
}

async function interfaces(call: Call): Promise<Record<string, unknown>> {
  const vm = withAgent(call)
  const found = await call.world.machines.interfaces(call.world.machineId(vm.vmid))
  if (found === undefined) throw failed('QEMU guest agent is not running')
  return {
    result: found.map(({ name, mac, addresses }) => ({
      name,
      'hardware-address': mac,
      'ip-addresses': addresses.map(({ address, prefix, family }) => ({
        'ip-address': address,
        'ip-address-type': family,
        prefix,
      })),
    })),
  }
}

/** @throws {@link PveError} 500 if the VM has no agent configured or is not running. */
function withAgent(call: Call): Vm {
  const vm = vmOf(call)
  if (!/^(1|enabled=1)/.test(String(vm.config.get('agent') ?? ''))) throw failed('No QEMU guest agent configured')
  if (!vm.running) throw failed(`VM ${vm.vmid} is not running`)
  return vm
}
