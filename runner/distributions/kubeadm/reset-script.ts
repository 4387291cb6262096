import { GUARD } from '../../host/fence.ts'
import { HAND_BACK } from '../../host/restore-system.ts'
import { ASIDE } from '../../backup/restore-aside.ts'
import { CLEAN_NODE_NETWORK } from '../../host/node-network.ts'
import { RUNTIME_SOCKET } from '../../host/runtime-socket.ts'

/** A bridge that stays from an earlier cluster has its address, with which Flannel makes no pod a network. */
const REMOVE_LINKS = `for link in cni0 flannel.1 flannel-wg kube-ipvs0 cilium_host cilium_net cilium_vxlan; do ip link delete "$link" 2>/dev/null || true; done`

/**
 * For a host that is in no cluster, before it comes into one. The container runtime takes the pod network whose file comes first
 * by name, whoever's it is: what `kubeadm reset` left of another one for good, podman's until the cluster's own is there.
 */
export const NO_OTHER_NETWORK = `
  for file in /etc/cni/net.d/*; do
    [ -e "$file" ] || continue
    mkdir -p /etc/cni/before-slipway
    mv -f "$file" /etc/cni/before-slipway/
  done
  ${REMOVE_LINKS}
`

/** Undoes what kubeadm and the CNI did on a host that carries our mark. The host's own settings stay. Expects VIP. */
export const RESET_KUBEADM = `
  ${RUNTIME_SOCKET}
  kubeadm reset -f --cri-socket "$socket" >/dev/null
  rm -rf /etc/cni/net.d/* /var/lib/slipway/joined /var/lib/slipway/making /var/lib/slipway/upgraded /var/lib/slipway/upgrading \\
    /var/lib/slipway/restored /var/lib/slipway/restoring ${ASIDE}
  ${REMOVE_LINKS}
  ${CLEAN_NODE_NETWORK}
`

/** Slipway's state directory goes last: while it exists, the host counts as not yet reset. */
export const RESET_HOST = `
set -u
export LC_ALL=C PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
${GUARD}
exec 9> /var/lib/slipway/kubeadm.lock
flock -w 600 9 || { echo "error: kubeadm is still running on this host" >&2; exit 1; }
if [ "$owner" = "$MARK" ]; then
  set -e
  ${RESET_KUBEADM}
  set +e
fi
${HAND_BACK}
rm -rf /var/lib/slipway
`
