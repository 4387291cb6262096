import type { PlanContext } from '../../planning/context.ts'
import { listNames } from '../../base/name-list.ts'
import { IMAGES } from '../../catalog/catalog.ts'
import { getOwn } from '../../base/records.ts'
import { accessNotes } from './access.ts'
import { shortages } from './capacity.ts'
import { iommuNotes, passthroughNotes } from './devices.ts'
import { extraDiskNotes } from './disks.ts'
import { locationNotes } from './location-notes.ts'
import { uncheckedNameNotes } from './missing-names.ts'
import { outageNotes } from './outage.ts'
import { performanceNotes } from './performance.ts'
import { isInPlace, isPartiallyCreated, vmViews, type VmView } from './vm-view.ts'
import { ifPresent } from '../../base/observed.ts'

/** Differences between the spec and Proxmox that the plan leaves as they are. */
export function proxmoxNotes(context: PlanContext): readonly string[] {
  const views = vmViews(context)
  const inPlace = views.filter(isInPlace)
  return [
    ...outageNotes(context),
    ...uncheckedNameNotes(context.facts, views),
    ...inPlace.flatMap(({ machine, vm }) =>
      vm.node === machine.node
        ? []
        : [
            `${machine.name} runs on ${vm.node} and stays there, although the spec says ${machine.node}. Migrate it in Proxmox VE, or update the spec`,
          ],
    ),
    // A template may bring a larger disk, or the user may have resized it in Proxmox.
    ...inPlace.flatMap(({ machine, vm }) => {
      const size = vm.disks[0]?.sizeGiB ?? 0
      return size > machine.diskGiB
        ? [
            `The disk of ${machine.name} stays at ${size} GiB, although the spec says ${machine.diskGiB} GiB: disks cannot shrink`,
          ]
        : []
    }),
    ...inPlace.flatMap(locationNotes),
    ...inPlace.flatMap((view) => extraDiskNotes(context, view)),
    ...inPlace.flatMap(passthroughNotes),
    ...views.flatMap((view) => iommuNotes(context, view)),
    ...inPlace.flatMap(networkNotes),
    ...accessNotes(context, inPlace),
    ...imageNotes(inPlace),
    ...performanceNotes(views),
    ...shortages(
      views.filter(({ presence, skipped }) => presence !== 'unobserved' && !skipped),
      context.facts.capacity,
    ).map(({ what, remedy }) => `${what}. ${remedy}`),
    ...unobservedNotes(views),
    ...copyNotes(context, inPlace),
  ]
}

/** Proxmox would apply a change of the device at once. A new bridge, VLAN or MAC address cuts the node off until its guest is reconfigured. */
function networkNotes(view: VmView): readonly string[] {
  const { machine, provider, vm } = view
  // A VM that never booted gets the spec's settings again.
  if (vm?.network === undefined || isPartiallyCreated(view)) return []
  const { mac, vlan, mtu, firewall = false } = vm.network
  const { mtu: desiredMtu = provider.mtu ?? mtu, firewall: desiredFirewall = provider.firewall ?? firewall } = machine
  const desired = machine.vlan ?? provider.vlan
  const describe = (tag: number | undefined): string => (tag === undefined ? 'no VLAN tag' : `VLAN ${tag}`)
  const stays = (observed: string, listed: string): string =>
    `${machine.name} keeps ${observed}, although the spec says ${listed}: such settings apply only to a new VM. Replace the node with \`slipway node replace\`, or update the spec`
  const { gateway = provider.gateway, prefixLength } = machine
  const created = [
    ['the bridge', vm.created?.bridge, provider.bridge],
    ['the gateway', vm.created?.gateway, gateway],
    ['the prefix length', vm.created?.prefixLength, String(prefixLength)],
    ['the CPU type', vm.created?.cpuType, provider.cpuType],
  ] as const
  return [
    ...(vlan === desired ? [] : [stays(describe(vlan), describe(desired))]),
    ...(mtu === desiredMtu ? [] : [stays(mtu === undefined ? 'the default MTU' : `MTU ${mtu}`, `MTU ${desiredMtu}`)]),
    ...(firewall === desiredFirewall ? [] : [stays(`firewall: ${firewall}`, `firewall: ${desiredFirewall}`)]),
    ...(machine.mac === undefined || machine.mac === mac ? [] : [stays(`the MAC address ${mac}`, machine.mac)]),
    ...created.flatMap(([name, has, listed]) => ((has ?? listed) === listed ? [] : stays(`${name} ${has}`, listed))),
  ]
}

/** A VM does not record its image, so only a release of the catalogue can be compared with the system that it runs. */
function imageNotes(views: readonly VmView[]): readonly string[] {
  const differing = views.flatMap(({ machine: { name }, provider: { image, template }, host }) => {
    const os = ifPresent(host)?.os
    if (template !== undefined || getOwn(IMAGES, image.name) === undefined || os === undefined) return []
    const system = `${os.id}-${os.version}`
    const isNewer = image.name.startsWith(`${os.id}-`) && getOwn(IMAGES, system) !== undefined && system > image.name
    const remedy = isNewer
      ? `set it to ${system} for those`
      : 'replace the nodes one at a time, or upgrade them in place, to change it'
    return system === image.name ? [] : [{ name, image: image.name, remedy }]
  })
  return [...Map.groupBy(differing, ({ image, remedy }) => image + remedy).values()].map(
    (vms) =>
      `Existing VMs keep their operating system, although the spec says ${vms[0]?.image}: ${listNames(vms.map(({ name }) => name))}. \`image\` applies only to new VMs, so ${vms[0]?.remedy}`,
  )
}

function unobservedNotes(views: readonly VmView[]): readonly string[] {
  const names = views
    .filter(({ presence, skipped }) => presence === 'unobserved' && !skipped)
    .map(({ machine }) => machine.name)
  if (names.length === 0) return []
  return [
    `Proxmox did not report the size of ${listNames(names)}. Plan again when it does, to apply any change of size, DNS or SSH keys. Until then, a removed key still works there`,
  ]
}

function copyNotes({ facts }: PlanContext, inPlace: readonly VmView[]): readonly string[] {
  const names = new Set(inPlace.map(({ machine }) => machine.name))
  return facts.strays
    .filter(({ name }) => names.has(name))
    .map(
      ({ name, vmid, node }) =>
        `VM ${vmid} on ${node} is a copy of ${name} and is ignored. Remove the line that starts with "slipway:" from its notes`,
    )
}
