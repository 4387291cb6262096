import type { Machine } from '../../../src/core/spec/cluster-spec.ts'
import type { HostFile } from '../../../src/core/model/steps/host.ts'

/**
 * Lets a VM that is prepared stay what it is. Proxmox writes the drive for cloud-init anew at each start, and the id on it
 * changes with the VM's name, the search domain of the hypervisor and Proxmox's own updates. cloud-init would take the
 * machine for a new one, and replace its host keys first of all. It forgets what it knows when Python changes: the keys
 * stay then too.
 * @see https://cloudinit.readthedocs.io/en/latest/explanation/first_boot.html
 */
export function cloudInitFiles({ kind }: Machine): readonly HostFile[] {
  if (kind !== 'vm') return []
  return [
    {
      path: '/etc/cloud/cloud.cfg.d/99-slipway.cfg',
      mode: '0644',
      content: 'manual_cache_clean: true\nssh_deletekeys: false\n',
      restarts: [],
    },
  ]
}
