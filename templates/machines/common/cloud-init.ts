import { providerOf } from '../../../src/core/providers/index.ts'
import type { Machine } from '../../../src/core/spec/cluster-spec.ts'
import type { HostFile } from '../../../src/core/model/steps/host.ts'
import type { HostFixes } from '../host-fixes.ts'

/**
 * Stops cloud-init from reinitializing a prepared VM. Proxmox regenerates the cloud-init drive at each start, and its
 * instance ID changes with the VM's name, the hypervisor's search domain and Proxmox updates. cloud-init would treat
 * the VM as new and replace its host keys. It also drops its cache when Python is upgraded; `ssh_deletekeys` keeps the
 * keys then.
 * @see https://cloudinit.readthedocs.io/en/latest/explanation/first_boot.html
 */
export const CLOUD_INIT_SETTINGS: HostFile = {
  path: '/etc/cloud/cloud.cfg.d/99-slipway.cfg',
  mode: '0644',
  content: 'manual_cache_clean: true\nssh_deletekeys: false\n',
  restarts: [],
}

export function cloudInitFiles(machine: Machine): readonly HostFile[] {
  return providerOf(machine).guest.cloudInit ? [CLOUD_INIT_SETTINGS] : []
}

/**
 * An existing host may be a cloud image with another name in its seed. cloud-init can restore that name at the next boot,
 * and the kubelet then looks for a Node that does not exist. A VM that Slipway creates has the right name in its seed.
 */
export function hostNameFiles(machine: Machine, fixes: HostFixes): readonly HostFile[] {
  if (providerOf(machine).guest.cloudInit || machine.workstation === true || !fixes.has('keep-host-name')) return []
  return [
    {
      path: '/etc/cloud/cloud.cfg.d/99-slipway-hostname.cfg',
      mode: '0644',
      content: 'preserve_hostname: true\n',
      restarts: [],
    },
  ]
}
