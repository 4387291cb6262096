import type { HostFile } from '../../../src/core/model/steps/host.ts'
import type { Machine } from '../../../src/core/spec/cluster-spec.ts'
import type { HostFixes } from '../host-fixes.ts'

/** Of Raspberry Pi OS, Debian's zram-tools and Ubuntu's zram-config. */
const SWAP_SERVICES = ['dphys-swapfile.service', 'zramswap.service', 'zram-config.service']

/**
 * Masking `swap.target` does not stop a service or script that runs swapon itself, so swap is also turned off whenever the
 * kubelet starts. A kubelet that is running does not mind swap that is enabled later.
 */
export function swapFiles({ workstation }: Machine, fixes: HostFixes): readonly HostFile[] {
  if (workstation === true || !fixes.has('swap-service')) return []
  return [
    {
      path: '/etc/systemd/system/kubelet.service.d/slipway-swap.conf',
      mode: '0644',
      content: `[Unit]\nAfter=${SWAP_SERVICES.join(' ')}\n\n[Service]\nExecStartPre=-/sbin/swapoff -a\n`,
      // It is needed only from the next boot.
      restarts: [],
    },
  ]
}
