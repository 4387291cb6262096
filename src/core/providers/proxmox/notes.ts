import type { PlanContext } from '../../planning/context.ts'
import { listNames } from '../../base/name-list.ts'
import { IMAGES } from '../../catalog/catalog.ts'
import { getOwn } from '../../base/records.ts'
import { shortages } from './capacity.ts'
import { iommuNotes, passthroughNotes } from './devices.ts'
import { extraDiskNotes } from './disks.ts'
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
    ...inPlace.flatMap((view) => extraDiskNotes(context, view)),
    ...inPlace.flatMap(passthroughNotes),
    ...views.flatMap((view) => iommuNotes(context, view)),
    ...inPlace.flatMap(networkNotes),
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

/** Proxmox would apply either change at once. A new VLAN or MAC address cuts the node off until its guest is reconfigured. */
function networkNotes(view: VmView): readonly string[] {
  const { machine, provider, vm } = view
  // A VM that never booted gets the spec's settings again.
  if (vm?.network === undefined || isPartiallyCreated(view)) return []
  const { mac, vlan, mtu, firewall = false } = vm.network
  const { mtu: desiredMtu = provider.mtu ?? mtu, firewall: desiredFirewall = provider.firewall ?? firewall } = machine
  const desired = machine.vlan ?? provider.vlan
  const describe = (tag: number | undefined): string => (tag === undefined ? 'no VLAN tag' : `VLAN ${tag}`)
  const stays = (observed: string, listed: string): string =>
    `${machine.name} keeps ${observed}, although the spec says ${listed}: network settings apply only to a new VM. Replace the node, or update the spec`
  return [
    ...(vlan === desired ? [] : [stays(describe(vlan), describe(desired))]),
    ...(mtu === desiredMtu ? [] : [stays(mtu === undefined ? 'the default MTU' : `MTU ${mtu}`, `MTU ${desiredMtu}`)]),
    ...(firewall === desiredFirewall ? [] : [stays(`firewall: ${firewall}`, `firewall: ${desiredFirewall}`)]),
    ...(machine.mac === undefined || machine.mac === mac ? [] : [stays(`the MAC address ${mac}`, machine.mac)]),
  ]
}

/** A VM does not record its image, so only a release of the catalogue can be compared with the system that it runs. */
function imageNotes(views: readonly VmView[]): readonly string[] {
  const differing = views.filter(({ provider: { image, template }, host }) => {
    const os = ifPresent(host)?.os
    if (template !== undefined || getOwn(IMAGES, image.name) === undefined || os === undefined) return false
    return `${os.id}-${os.version}` !== image.name
  })
  return [...Map.groupBy(differing, ({ provider }) => provider.image.name)].map(
    ([image, vms]) =>
      `Existing VMs keep their operating system, although the spec says ${image}: ${listNames(vms.map(({ machine }) => machine.name))}. \`image\` applies only to a new VM, so replace the nodes one at a time to change it`,
  )
}

function unobservedNotes(views: readonly VmView[]): readonly string[] {
  const names = views
    .filter(({ presence, skipped }) => presence === 'unobserved' && !skipped)
    .map(({ machine }) => machine.name)
  if (names.length === 0) return []
  return [`Proxmox did not report the size of ${listNames(names)}. Plan again when it does, to apply any size change`]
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
