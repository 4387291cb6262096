import type { TokenSpec } from './access.ts'

const VM_PRIVILEGES =
  'VM.Allocate VM.Audit VM.Clone VM.Config.CDROM VM.Config.Cloudinit VM.Config.CPU VM.Config.Disk VM.Config.HWType VM.Config.Memory VM.Config.Network VM.Config.Options VM.PowerMgmt'

/** A token with exactly the privileges that `docs/how-to/prepare-proxmox.md` grants. A test keeps the two in sync. */
export const GUIDE_TOKEN = {
  id: 'slipway@pve!runner',
  secret: '6b1c0d1e-5f0a-4c7e-9a53-2f8f7d3f0c11',
  privileges: {
    '/pool/slipway': VM_PRIVILEGES.split(' '),
    '/storage/local-lvm': ['Datastore.AllocateSpace', 'Datastore.Audit'],
    '/storage/local': ['Datastore.AllocateTemplate', 'Datastore.AllocateSpace', 'Datastore.Audit'],
    '/nodes': ['Sys.Audit', 'Sys.AccessNetwork'],
    '/sdn/zones/localnetwork/vmbr0': ['SDN.Use'],
  },
} satisfies TokenSpec
