# Prints the facts of a host as `key=value` lines. Read-only. Parameters: TAILNET (the Tailscale interface, or empty).

export LC_ALL=C PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
. /etc/os-release
echo "os=$ID"
echo "version=${VERSION_ID:-}"
source ../../host/scripts/architecture.sh
echo "arch=$arch"
# Uses shell builtins: every plan inspects every host, and starting processes dominates the cost.
read_state() { state_value=; if [ -r "/var/lib/slipway/$1" ]; then read -r state_value < "/var/lib/slipway/$1"; fi; }
if [ -e /var/lib/slipway/format ]; then read_state format; echo "format=$state_value"; fi
read_state prepared
echo "prepared=$state_value"
source ../../host/scripts/release/earlier.sh
echo "earlier-release=$earlier_release"
# Secret: the runner only compares it.
read_state egress
echo "egress=$state_value"
read_state upgrading
echo "upgrading=$state_value"
# An interrupted restore must be finished by another restore, never by a join.
if [ -e /var/lib/slipway/making ] && [ ! -e /var/lib/slipway/joined ] && [ ! -e /var/lib/slipway/restoring ]; then
  echo "joining=yes"
fi
read_state cluster
owner=$state_value
echo "mark=$owner"
for file in /etc/kubernetes/kubelet.conf /etc/kubernetes/admin.conf /etc/kubernetes/manifests/kube-apiserver.yaml; do
  [ -e "$file" ] && echo "kubeadm=yes"
done
source ../../host/scripts/foreign-k3s.sh
if foreign_k3s 2>/dev/null; then echo "kubeadm=yes"; fi
if [ -n "$owner" ] && { [ -e /etc/rancher/k3s/k3s.yaml ] || [ -e /var/lib/rancher/k3s/agent/client-kubelet.crt ]; }; then echo "kubeadm=yes"; fi
if [ -e /var/lib/rancher/k3s/server/db/etcd ]; then echo datastore=etcd; elif [ -e /var/lib/rancher/k3s/server/db/state.db ]; then echo datastore=sqlite; fi
if [ -d /var/lib/rancher/k3s/server/db ] && [ -r /etc/rancher/k3s/config.yaml ]; then
  while read -r name value; do if [ "$name" = secrets-encryption: ]; then echo "encrypted=$value"; fi; done < /etc/rancher/k3s/config.yaml
fi
if [ -e /var/lib/rancher/k3s/server/token ] && [ ! -e /etc/rancher/k3s/agent-token ]; then echo shared-token=yes; fi
source ../../distributions/k3s/scripts/service/is-stopped.sh
if is_k3s_server_stopped; then echo k3s-stopped=yes; fi
source ../../distributions/k3s/scripts/endpoint/server.sh
if [ -e "$k3s_membership" ]; then echo "k3s-server=$(k3s_server)"; fi
k3s_kube_vip=/var/lib/rancher/k3s/server/manifests/slipway-kube-vip.yaml
if [ -e $k3s_kube_vip ]; then grep -A 1 -e '- name: address$' $k3s_kube_vip | sed -n 's/^ *value: /virtual-ips=/p'; fi
if [ -e /etc/kubernetes/manifests/kube-vip.yaml ]; then
  echo "vip=$(sed '/{ name: vip_interface,/d' /etc/kubernetes/manifests/kube-vip.yaml | sha256sum)"
  grep -A 1 -e '- name: address$' /etc/kubernetes/manifests/kube-vip.yaml | sed -n 's/^ *value: /virtual-ips=/p'
fi
swap=
if [ -r /proc/swaps ]; then { read -r swap; read -r swap; } < /proc/swaps; fi
for unit in dphys-swapfile zramswap zram-config; do
  if [ -e "/etc/systemd/system/multi-user.target.wants/$unit.service" ]; then swap=$unit; fi
done
if [ -n "$swap" ]; then echo swap=yes; fi
if [ -r /var/lib/cloud/data/set-hostname ]; then
  while IFS='"' read -r _ key _ value _; do
    if [ "$key" = hostname ]; then echo "cloud-init-name=$value"; fi
  done < /var/lib/cloud/data/set-hostname
fi
source ./feature-gates.sh
source ./oidc.sh
source ./unmanaged-files.sh
source ../../host/scripts/containerd/directories.sh
containerd_directories
printf 'containerd.root=%s\ncontainerd.state=%s\ncontainerd.inherited=%s\n' "$containerd_root" "$containerd_state" "$containerd_inherited"
source ../../host/scripts/tailnet-state.sh
if [ -n "$TAILNET" ]; then tailnet_state "$TAILNET"; fi
source ../../host/scripts/mounted-disks.sh
mounted_disks
source ../../host/scripts/owner/trusted-ca.sh
source ./certificates.sh
echo inspected
