import { FLANNEL_CNI_FILE } from '../../../src/core/catalog/kubelet.ts'
import type { HostFile } from '../../../src/core/model/steps/host.ts'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import type { HostFixes } from '../host-fixes.ts'

/**
 * Flannel's `subnet.env` is in /run, so a CNI file that outlived a reboot would make the node Ready while every sandbox
 * fails. systemd removes the file at boot, and Flannel's pod writes it again.
 */
export function flannelFiles({ network }: BuiltSpec, fixes: HostFixes): readonly HostFile[] {
  if (network.cni.kind !== 'flannel' || !fixes.has('flannel-boot')) return []
  return [
    { path: '/etc/tmpfiles.d/slipway-flannel.conf', mode: '0644', content: `r! ${FLANNEL_CNI_FILE}\n`, restarts: [] },
  ]
}
