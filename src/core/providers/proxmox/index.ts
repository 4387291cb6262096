import { getOwn } from '../../base/records.ts'
import { ownerMark } from '../../model/owner-mark.ts'
import type { VirtualMachine } from '../../spec/cluster-spec.ts'
import { formatSubnet, parseAddress, subnetOf } from '../../base/ipv4.ts'
import type { Provider } from '../provider.ts'
import { ownedVms, removedVms, toInstance } from './instances.ts'
import { proxmoxNotes } from './notes.ts'
import { isPlacedOffline, offlineVm, outageBehind, outages } from './outage.ts'
import { describeSize, needsRestart, planProxmox, planResize } from './plan.ts'
import { checkMachine, preflightDestroy, proxmoxPreflight } from './preflight.ts'
import { proxmoxSpec } from './spec.ts'
import { vmView } from './vm-view.ts'
import { isInThisCluster } from '../../model/membership.ts'
import { proxmoxDenials } from './allow-list.ts'
import { clusterOr, observeHost } from '../../model/facts/observations.ts'

export const proxmox: Provider<VirtualMachine> = {
  spec: proxmoxSpec,
  access(spec, { name, address, provider: providerName, vmid }) {
    const provider = getOwn(spec.providers, providerName)
    return {
      target: { machine: name, address, port: 22, user: provider?.user ?? 'root', hostKey: { from: 'recorded' } },
      ...(provider === undefined ? {} : { vm: { connection: provider.connection, vmid, mark: ownerMark(spec, name) } }),
    }
  },
  // The whole subnet, so that adding a VM does not change the existing nodes' firewalls.
  nodeNetwork({ address, prefixLength }) {
    const number = parseAddress(address)
    return number === undefined ? `${address}/32` : formatSubnet(subnetOf(number, prefixLength))
  },
  // Cloud images lack the QEMU guest agent, and without it Proxmox backups skip the filesystem freeze. Its unit is not among
  // a recipe's services: the package and udev start it where the virtio port exists, and it cannot run anywhere else.
  guest: { cloudInit: true, packages: ['qemu-guest-agent'] },
  // A VM that was looked up and not found is missing. Without a lookup, a Node or a prepared host proves that it exists.
  presence(facts, { name }) {
    const observed = getOwn(facts.machines, name)
    if (observed?.vm === undefined && offlineVm(facts, name) !== undefined) return 'unobserved'
    if (observed === undefined)
      return getOwn(clusterOr(facts, 'as-new')?.nodes ?? {}, name) === undefined ? 'missing' : 'unobserved'
    const { vm, hidden } = observed
    if (vm !== undefined) return 'observed'
    const host = observeHost(facts, name)
    const prepared = host.state === 'present' && (isInThisCluster(host.value) || host.value.recipeDigest !== undefined)
    return hidden === true || prepared ? 'unobserved' : 'missing'
  },
  describeIdentity: ({ vmid }) => `VM ID ${vmid}`,
  isSameMachine({ spec }, { machine }, { instance }) {
    const step = instance?.destroyStep
    const connection = getOwn(spec.providers, machine.provider)?.connection
    return step?.kind === 'destroy-vm' && step.vmid === machine.vmid && step.connection === connection
  },
  describeJoin({ machine, presence, rebuilt }) {
    const state = presence === 'missing' ? (rebuilt ? 'recreated' : 'new') : 'exists'
    return `${state} on ${machine.node}: ${describeSize(machine)}`
  },
  needsReboot(context, view) {
    const vm = vmView(context, view)
    return vm !== undefined && needsRestart(vm)
  },
  planReboot(context, draft, view, after) {
    const vm = vmView(context, view)
    if (vm !== undefined) planResize(context, draft, vm, after)
  },
  infrastructure: {
    instanceState(facts, machine) {
      const vm = getOwn(facts.machines, machine)?.vm
      if (vm === undefined) return undefined
      if (vm.owner !== 'this-cluster') return 'foreign'
      return vm.running ? 'running' : 'stopped'
    },
    ownedInstances: (context) => ownedVms(context).map((vm) => toInstance(context.spec, vm)),
    removedInstances: (spec, facts) => removedVms(spec, facts).map((vm) => toInstance(spec, vm)),
    checkMachine,
    preflight: proxmoxPreflight,
    preflightDestroy,
    plan: planProxmox,
    isPlacedOffline,
    outages,
    outageBehind,
    notes: proxmoxNotes,
    denials: proxmoxDenials,
  },
}
