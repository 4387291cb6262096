import { manifest } from '../../../src/core/manifest.ts'
import type { KubeletSettings, Machine, Reservation } from '../../../src/core/spec/cluster-spec.ts'
import type { HostFile } from '../../../src/core/model/steps/host.ts'

/** Beside `/etc/kubernetes`, which kubeadm and restores write to. */
const FOLDER = '/etc/slipway/kubelet.conf.d'

/** What is kept from pods on a machine; `undefined` when it is nothing. */
export function reservationOf(
  { systemReserved }: KubeletSettings,
  { reserved }: Pick<Machine, 'reserved'>,
): Reservation | undefined {
  const both = { ...systemReserved, ...reserved }
  return both.cpu === undefined && both.memory === undefined ? undefined : both
}

/**
 * For a kubelet that kubeadm configures: its configuration is one for the whole cluster, so what belongs to one machine is
 * a file beside it, and a drop-in that tells the kubelet to look there.
 * @see https://kubernetes.io/docs/tasks/administer-cluster/kubelet-config-file/#kubelet-configuration-drop-in-directory
 */
export function reservationFiles(reserved: Reservation | undefined): readonly HostFile[] {
  if (reserved === undefined) return []
  const restarts = ['kubelet.service']
  return [
    {
      path: `${FOLDER}/50-reserved.conf`,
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
      // The packages' own drop-in, 10-kubeadm.conf, sets the same variable before.
      path: '/etc/systemd/system/kubelet.service.d/50-slipway.conf',
      mode: '0644',
      content: `[Service]\nEnvironment="KUBELET_CONFIG_ARGS=--config=/var/lib/kubelet/config.yaml --config-dir=${FOLDER}"\n`,
      restarts,
    },
  ]
}

/** The same as flags, for the kubelet inside K3s. That one evicts by disk alone, so memory gets its bound too. */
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
