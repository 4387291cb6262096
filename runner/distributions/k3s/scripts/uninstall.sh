# Uninstalls K3s from a host that has this cluster's marker: its containers, mounts, links, rules, data and prepared
# files. The host leaves the tailnet if Slipway made it join. local-path volumes stay, and so do Tailscale's advertised
# routes, which upstream's script would clear. Parameters: DIALED, VIP, CNI.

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
  # /proc/mounts writes a space as \040.
  umount -l "$(printf '%b' "$mount")" 2>/dev/null || true
done
# Anything still mounted is a user's volume, and deleting its parent directory would erase it.
left=$(mounts | head -n 3 | tr '\n' ' ')
if [ -n "$left" ]; then echo "error: still mounted: $left" >&2; exit 1; fi
# The directory may be the mount point of a separate disk, which stays mounted.
empty() {
  [ ! -d "$1" ] || find "$1" -mindepth 1 -maxdepth 1 -exec rm -rf {} +
  rmdir "$1" 2>/dev/null || true
}
for link in cni0 flannel.1 flannel-wg kube-ipvs0 cilium_host cilium_net cilium_vxlan; do ip link delete "$link" 2>/dev/null || true; done
source ../../../host/scripts/clean-node-network.sh
source ./remove-cni-files.sh
for entry in /var/lib/rancher/k3s/*; do
  case "$entry" in */storage) ;; *) rm -rf "$entry" ;; esac
done
empty /run/k3s
empty /var/lib/kubelet
rm -rf /etc/rancher/k3s /etc/rancher/node /run/flannel /run/slipway-kube-vip.yaml /run/slipway-k3s-server \
  /etc/systemd/system/k3s.service.d /etc/systemd/system/k3s-agent.service.d /run/systemd/system/k3s.service.d
if [ "$(readlink /usr/local/bin/kubectl 2>/dev/null)" = k3s ]; then rm -f /usr/local/bin/kubectl; fi
rm -f /usr/local/bin/k3s /etc/systemd/system/k3s.service /etc/systemd/system/k3s-agent.service
systemctl daemon-reload
source ../../../host/scripts/leave-tailnet.sh
# The next preparation starts from nothing.
rm -rf /var/lib/slipway/joined /var/lib/slipway/making /var/lib/slipway/prepared /var/lib/slipway/downloads \
  /var/lib/slipway/restarts /var/lib/slipway/restored /var/lib/slipway/restoring /var/lib/slipway/kube-vip-kubeconfig /var/lib/slipway/before-restore
