import type { Provider } from '../../lan/provider.ts'
import { setVmAccess } from './access.ts'
import { attachDisks } from './attach-disks.ts'
import { createVm } from './create-vm.ts'
import { destroyVm } from './destroy-vm.ts'
import { proxmoxFindings } from './doctor.ts'
import { proxmoxInventory } from './inventory/facts.ts'
import { fetchImage } from './fetch-image.ts'
import { expectedMacAddress, ownerMarkers, wasCreatedForAnotherKey } from './identity.ts'
import { locateVms, vmPower } from './power.ts'
import { releaseVm } from './release-vm.ts'
import { resizeVm } from './resize-vm.ts'
import { startVm } from './start-vm.ts'
import { tagVm } from './tag-vm.ts'
import type { Lan } from '../../lan/lan.ts'

/** VMs that Slipway creates on Proxmox VE. */
export const proxmox = {
  name: 'proxmox',
  actions: {
    'fetch-image': fetchImage,
    'create-vm': createVm,
    'resize-vm': resizeVm,
    'attach-disks': attachDisks,
    'tag-vm': tagVm,
    'start-vm': startVm,
    'set-vm-access': setVmAccess,
    'destroy-vm': destroyVm,
  },
  inventory: proxmoxInventory,
  isDestroyed: (_machine, facts) => facts !== undefined && facts.vm === undefined && facts.hidden !== true,
  doctor: proxmoxFindings,
  ownerMarkers,
  power: vmPower,
  locate: locateVms,
  release: releaseVm,
  expectedMacAddress,
  wasCreatedForAnotherKey,
  unreachableRemedy: "Check the VM's console in Proxmox. The usual causes are a wrong address, gateway or bridge.",
} satisfies Provider<Lan>
