import { GUARD } from '../../host/fence.ts'
import { HAND_BACK } from '../../host/restore-system.ts'
import { ASIDE } from '../../backup/restore-aside.ts'
import { CLEAN_NODE_NETWORK } from '../../host/node-network.ts'
import { KUBE_VIP_PENDING } from './kube-vip-script.ts'
import { LEAVE_TAILNET } from '../../host/tailnet-state.ts'

/**
 * Uninstalls K3s from a host that carries our mark: its containers, mounts, links, rules, data and prepared files. The host
 * leaves the tailnet if Slipway made it join. Volumes of local-path stay, and so do Tailscale's advertised routes, which
 * upstream's script would clear. Expects DIALED and VIP.
 */
export const RESET_K3S = `
  for unit in k3s.service k3s-agent.service; do
    [ -e "/etc/systemd/system/$unit" ] || continue
    systemctl disable --now "$unit" >/dev/null 2>&1 || true
    # The unit leaves its containers running when it stops.
    systemctl kill --signal=KILL "$unit" 2>/dev/null || true
  done
  for group in /sys/fs/cgroup/kubepods.slice /sys/fs/cgroup/kubepods; do
    if [ -e "$group/cgroup.kill" ]; then echo 1 > "$group/cgroup.kill" || true; fi
  done
  mounts() {
    cut -d' ' -f2 /proc/mounts | grep -E '^/(run/k3s/|run/netns/cni-|var/lib/kubelet/|var/lib/rancher/k3s/)' |
      grep -vE '^/var/lib/rancher/k3s/storage(/|$)' | sort -r
  }
  mounts | while read -r mount; do
    # The kernel writes a blank as \\040.
    umount -l "$(printf '%b' "$mount")" 2>/dev/null || true
  done
  # What is still mounted is somebody's volume, and would be emptied with the folder that it is in.
  left=$(mounts | head -n 3 | tr '\\n' ' ')
  if [ -n "$left" ]; then echo "error: still mounted: $left" >&2; exit 1; fi
  # A disk of their own may be mounted there, and stays.
  empty() {
    [ ! -d "$1" ] || find "$1" -mindepth 1 -maxdepth 1 -exec rm -rf {} +
    rmdir "$1" 2>/dev/null || true
  }
  for link in cni0 flannel.1 flannel-wg kube-ipvs0 cilium_host cilium_net cilium_vxlan; do ip link delete "$link" 2>/dev/null || true; done
  ${CLEAN_NODE_NETWORK}
  for entry in /var/lib/rancher/k3s/*; do
    case "$entry" in */storage) ;; *) rm -rf "$entry" ;; esac
  done
  empty /run/k3s
  empty /var/lib/kubelet
  rm -rf /etc/rancher/k3s /etc/rancher/node /run/flannel /etc/cni/net.d/* \\
    /etc/systemd/system/k3s.service.d /etc/systemd/system/k3s-agent.service.d /run/systemd/system/k3s.service.d
  if [ "$(readlink /usr/local/bin/kubectl 2>/dev/null)" = k3s ]; then rm -f /usr/local/bin/kubectl; fi
  rm -f /usr/local/bin/k3s /etc/systemd/system/k3s.service /etc/systemd/system/k3s-agent.service
  systemctl daemon-reload
  ${LEAVE_TAILNET}
  # The next preparation starts from nothing.
  rm -rf /var/lib/slipway/joined /var/lib/slipway/making /var/lib/slipway/prepared /var/lib/slipway/downloads \\
    /var/lib/slipway/restarts /var/lib/slipway/restored /var/lib/slipway/restoring ${KUBE_VIP_PENDING} ${ASIDE}
`

/** Slipway's state directory goes last: while it exists, the host counts as not yet reset. */
export const RESET_HOST = `
set -u
export LC_ALL=C PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
${GUARD}
exec 9> /var/lib/slipway/kubeadm.lock
flock -w 600 9 || { echo "error: kubeadm is still running on this host" >&2; exit 1; }
if [ "$owner" = "$MARK" ] || [ "$(head -n 1 /etc/rancher/k3s/config.yaml 2>/dev/null)" = "# Slipway" ]; then
  set -e
  ${RESET_K3S}
  set +e
fi
${HAND_BACK}
rm -rf /var/lib/slipway
`
