#!/bin/bash
# Prepares a host for kubeadm as Slipway does, in one plain script. The caller prepends NAME, MIRROR and REGISTRY.
# A second run changes nothing.
set -euo pipefail
export DEBIAN_FRONTEND=noninteractive
put() { # put FILE: writes stdin to FILE if it differs; succeeds if it wrote
  local new
  new=$(mktemp)
  cat > "$new"
  if cmp -s "$new" "$1"; then
    rm "$new"
    return 1
  fi
  mkdir -p "$(dirname "$1")"
  install -m 644 "$new" "$1"
  rm "$new"
}
installed() { [ "$(dpkg-query -W -f '${db:Status-Status}\n' "$@" 2> /dev/null | grep -cx installed)" = $# ]; }

[ "$(hostname)" = "$NAME" ] || hostnamectl set-hostname "$NAME"
for unit in apt-daily.timer apt-daily-upgrade.timer unattended-upgrades.service; do
  [ "$(systemctl is-enabled $unit 2> /dev/null)" = masked ] || systemctl mask -q --now $unit
done
swapoff -a
printf 'br_netfilter\noverlay\n' | put /etc/modules-load.d/kubernetes.conf || true
modprobe -a br_netfilter overlay
if put /etc/sysctl.d/90-kubernetes.conf << 'X'
fs.inotify.max_user_instances = 8192
fs.inotify.max_user_watches = 524288
kernel.panic = 10
kernel.panic_on_oops = 1
net.bridge.bridge-nf-call-ip6tables = 1
net.bridge.bridge-nf-call-iptables = 1
net.ipv4.ip_forward = 1
vm.max_map_count = 262144
vm.overcommit_memory = 1
vm.panic_on_oom = 0
X
then sysctl -q -p /etc/sysctl.d/90-kubernetes.conf; fi

packages=(ca-certificates chrony conntrack ethtool iptables nftables socat containerd.io kubeadm kubectl kubelet)
if ! installed "${packages[@]}"; then
  kubernetes=$MIRROR/pkgs.k8s.io/core:/stable:/v1.36/deb/ docker=$MIRROR/download.docker.com/linux/debian
  mkdir -p /etc/apt/keyrings
  /usr/lib/apt/apt-helper -q download-file "${kubernetes}Release.key" /etc/apt/keyrings/kubernetes.asc \
    "$docker/gpg" /etc/apt/keyrings/docker.asc > /dev/null 2>&1
  echo "deb [signed-by=/etc/apt/keyrings/kubernetes.asc] $kubernetes /" > /etc/apt/sources.list.d/kubernetes.list
  echo "deb [signed-by=/etc/apt/keyrings/docker.asc] $docker bookworm stable" > /etc/apt/sources.list.d/docker.list
  apt-get update -qq
  apt-get install -qq -y --no-install-recommends "${packages[@]}" > /dev/null
fi
[ "$(apt-mark showhold containerd.io kubeadm kubectl kubelet | wc -l)" = 4 ] ||
  apt-mark hold -qq containerd.io kubeadm kubectl kubelet

if put /etc/containerd/config.toml << 'X'
version = 3
imports = ["/etc/containerd/conf.d/*.toml"]

[plugins.'io.containerd.cri.v1.images'.pinned_images]
  sandbox = "registry.k8s.io/pause:3.10.2"

[plugins.'io.containerd.cri.v1.images'.registry]
  config_path = "/etc/containerd/certs.d"

[plugins.'io.containerd.cri.v1.runtime']
  stats_collect_period = "1m"

[plugins.'io.containerd.cri.v1.runtime'.containerd.runtimes.runc]
  runtime_type = "io.containerd.runc.v2"

[plugins.'io.containerd.cri.v1.runtime'.containerd.runtimes.runc.options]
  SystemdCgroup = true
X
then systemctl restart containerd; fi
for host in docker.io ghcr.io registry.k8s.io; do
  printf 'server = "https://%s"\n\n[host."%s"]\n  capabilities = ["pull", "resolve"]\n' $host "$REGISTRY" |
    put /etc/containerd/certs.d/$host/hosts.toml || true
done
socket=unix:///run/containerd/containerd.sock
printf 'runtime-endpoint: %s\nimage-endpoint: %s\ntimeout: 10\n' $socket $socket | put /etc/crictl.yaml || true
for unit in containerd kubelet chrony; do
  systemctl is-enabled -q $unit || systemctl enable -q $unit
done
for unit in containerd chrony; do
  systemctl is-active -q $unit || systemctl start $unit
done
