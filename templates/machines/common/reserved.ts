import { manifest } from '../../../src/core/manifest.ts'
import type { KubeletSettings, Machine, Reservation } from '../../../src/core/spec/cluster-spec.ts'
import type { HostFile } from '../../../src/core/model/steps/host.ts'

/** Outside `/etc/kubernetes`, which kubeadm and restores overwrite. */
const DROP_IN_DIRECTORY = '/etc/slipway/kubelet.conf.d'

/** The resources reserved for the system on a machine, or `undefined` if there are none. */
export function reservationOf(
  { systemReserved }: KubeletSettings,
  { reserved }: Pick<Machine, 'reserved'>,
): Reservation | undefined {
  const merged = { ...systemReserved, ...reserved }
  return merged.cpu === undefined && merged.memory === undefined ? undefined : merged
}

/**
 * kubeadm's kubelet configuration is cluster-wide, so a per-machine reservation goes in a drop-in directory, and a
 * systemd drop-in points the kubelet at it.
 * @see https://kubernetes.io/docs/tasks/administer-cluster/kubelet-config-file/#kubelet-configuration-drop-in-directory
 */
export function reservationFiles(reserved: Reservation | undefined): readonly HostFile[] {
  if (reserved === undefined) return []
  const restarts = ['kubelet.service']
  return [
    {
      path: `${DROP_IN_DIRECTORY}/50-reserved.conf`,
      mode: '0644',
      content: manifest([
        {
          apiVersion: 'kubelet.config.k8s.io/v1beta1',
          kind: 'KubeletConfiguration',
          systemReserved: { ...reserved },
        },
      ]),
      restarts,
    },
    {
      // Overrides the same variable in the package's 10-kubeadm.conf.
      path: '/etc/systemd/system/kubelet.service.d/50-slipway.conf',
      mode: '0644',
      content: `[Service]\nEnvironment="KUBELET_CONFIG_ARGS=--config=/var/lib/kubelet/config.yaml --config-dir=${DROP_IN_DIRECTORY}"\n`,
      restarts,
    },
  ]
}

/**
 * The reservation as flags for the kubelet in K3s. By default it evicts only on disk pressure, so this adds a memory
 * threshold.
 */
export function reservationFlags(reserved: Reservation | undefined): readonly string[] {
  if (reserved === undefined) return []
  const amounts = [
    ...(reserved.cpu === undefined ? [] : [`cpu=${reserved.cpu}`]),
    ...(reserved.memory === undefined ? [] : [`memory=${reserved.memory}`]),
  ]
  return [
    ...(reserved.memory === undefined
      ? []
      : ['eviction-hard=memory.available<100Mi,imagefs.available<5%,nodefs.available<5%']),
    `system-reserved=${amounts.join(',')}`,
  ]
}
