import { numbersOf, overlap } from '../../core/base/ipv4.ts'
import { getOwn } from '../../core/base/records.ts'
import { IMAGES } from '../../core/catalog/catalog.ts'
import { assignablePool, loadBalancerProvider } from '../../core/derived/exposure.ts'
import { schedulableMachines } from '../../core/derived/schedulable-machines.ts'
import type { BuiltSpec, Machine } from '../../core/spec/cluster-spec.ts'
import type { Demand } from './demands.ts'

/** A chart, DaemonSet or custom resource of the user's, which may provide what the spec does not. */
export interface Addon {
  readonly name: string
  /** Its values or body, as JSON. */
  readonly content: string
}

/** `what` follows the name of the app. */
type Shortfall = Readonly<Record<'code' | 'what' | 'remedy', string>>
type Rule = (name: string, spec: BuiltSpec, addons: readonly Addon[]) => Shortfall | undefined

/** Why the cluster cannot meet a demand. `undefined` if it can, or if that is unknown. */
export const SHORTFALLS: Readonly<Record<Demand['kind'], Rule>> = { address, nfs, device, hardware, node }

const definesPool = ({ name, content }: Addon): boolean =>
  /metallb|kube-?vip|purelb|openelb|loxilb/i.test(name) || /IPAddressPool|LoadBalancerIPPool/i.test(name + content)

function address(name: string, spec: BuiltSpec, addons: readonly Addon[]): Shortfall | undefined {
  const lacks = (reason: string, remedy: string): Shortfall => {
    return { code: 'manifests.no-address', what: `requests the address ${name}, ${reason}`, remedy }
  }
  if (addons.some(definesPool)) return undefined
  const provider = loadBalancerProvider(spec)
  const machine = spec.machines.find((one) => one.address === name)
  if (provider === undefined)
    return lacks('but the cluster has no load balancer', 'Add `components.metallb` with it in `addresses`.')
  if (provider === 'servicelb')
    return machine !== undefined || spec.machines.some(({ hostName }) => hostName !== undefined)
      ? undefined
      : lacks("but ServiceLB only assigns the nodes' addresses", 'Remove it, or use `components.metallb` instead.')
  const setting = provider === 'metallb' ? 'components.metallb.addresses' : 'network.cni.loadBalancer.addresses'
  // A component's own values may move or share its address.
  const component = (['traefik', 'gateway'] as const).find(
    (key) =>
      spec.components[key]?.address === name &&
      !/loadBalancerIP|lbipam|allow-shared-ip/.test(JSON.stringify(spec.components[key])),
  )
  const owner = component ? `components.${component}.address` : name === spec.endpoint.host ? 'endpoint' : machine?.name
  if (owner !== undefined) return lacks(`which \`${owner}\` already has`, `Use a free address of \`${setting}\`.`)
  return assignablePool(spec).some((range) => overlap(numbersOf(range), numbersOf({ from: name, to: name })))
    ? undefined
    : lacks("which is outside the load balancer's pool", `Add it to \`${setting}\`, or use an address from there.`)
}

function nfs(_server: string, spec: BuiltSpec): Shortfall | undefined {
  // The catalog's images have no NFS client. An existing host, a template or another image may have one.
  const lacksClient = (machine: Machine): boolean => {
    const provider = machine.kind === 'vm' ? getOwn(spec.providers, machine.provider) : undefined
    return provider?.template === undefined && Object.values(IMAGES).some(({ url }) => url === provider?.image.url)
  }
  const isInstalled =
    spec.components.longhorn !== undefined || spec.kubernetes.packages.some((one) => one.startsWith('nfs-'))
  if (isInstalled || !schedulableMachines(spec).some(lacksClient)) return undefined
  const what = 'has an NFS volume, but the VMs have no NFS client'
  return { code: 'manifests.no-nfs-client', what, remedy: 'Add `nfs-common` to `kubernetes.packages`.' }
}

const GPU_VENDOR = /nvidia|intel(?!l)|amd(?!64)/gi

function device(name: string, { components }: BuiltSpec, addons: readonly Addon[]): Shortfall | undefined {
  const vendorsIn = (text: string): readonly string[] => text.toLowerCase().match(GPU_VENDOR) ?? []
  const [vendor] = vendorsIn(name.split('/')[0] ?? '')
  const mayOffer = (addon: Addon): boolean => {
    const isPlugin =
      /device|gpu|nvidia|intel|akri|kubevirt|sriov|hami/i.test(addon.name) || addon.content.includes('/device-plugins')
    // The plugins of other hardware have too many names to rule out an operator.
    if (vendor === undefined) return isPlugin || addon.name.includes('operator')
    const vendors = vendorsIn(addon.name + addon.content)
    return isPlugin && (vendors.length === 0 || vendors.includes(vendor))
  }
  const hasComponent =
    vendor === 'nvidia' && (components['gpu-device-plugin'] ?? components['gpu-operator']) !== undefined
  if (hasComponent || addons.some(mayOffer)) return undefined
  const remedy =
    vendor === 'nvidia'
      ? 'Set `gpus` on the machine, and add `components.gpu-device-plugin` or `components.gpu-operator`.'
      : 'Install its device plugin in `charts` or as a manifest. A VM also needs the device in `passthrough` or `usb`.'
  return { code: 'manifests.no-device', what: `requests \`${name}\`, which no device plugin offers`, remedy }
}

function hardware(name: string, { machines }: BuiltSpec): Shortfall | undefined {
  const isSerial = /^\/dev\/(?:serial|tty)/.test(name)
  // An existing host may have any device, and a PCI device may be a USB controller.
  const mayHave = (machine: Machine): boolean =>
    machine.kind !== 'vm' || machine.passthrough.length > 0 || (isSerial && (machine.usb ?? []).length > 0)
  if (machines.some(mayHave)) return undefined
  return {
    code: 'manifests.no-device',
    what: `needs \`${name}\`, but the spec passes no ${isSerial ? 'USB' : 'PCI'} device to a VM`,
    remedy: `Map the device in Proxmox, and add the mapping to \`${isSerial ? 'usb' : 'passthrough'}\` of the VM that runs the app.`,
  }
}

function node(name: string, { machines }: BuiltSpec): Shortfall | undefined {
  if (machines.some((machine) => machine.name === name)) return undefined
  const what = `selects the node \`${name}\`, which the spec does not have`
  return { code: 'manifests.no-node', what, remedy: 'Set `kubernetes.io/hostname` to a name from `machines`.' }
}
