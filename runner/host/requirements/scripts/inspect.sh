# Prints what the host requirements depend on, as `key=value` lines. Read-only. What cannot be read is left out, and the
# last line is `inspected`.
# Parameters: OWN_MARK, IMAGE_DIRECTORY, INHERITS (`yes` or empty), and the word lists MODULES, SYSCTLS and PACKAGES.
# shellcheck disable=SC2086,SC2153 # Lists are split into words, and uppercase variables are parameters.

export LC_ALL=C PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
# show KEY FILE: prints the file's first line.
show() { if [ -r "$2" ]; then line=; read -r line < "$2"; echo "$1=$line"; fi; }

echo "time=$(date -u +%s)"
echo "cores=$(nproc)"
if [ -r /proc/meminfo ]; then
  while read -r key value _; do
    if [ "$key" = MemTotal: ]; then echo "memory=$value"; break; fi
  done < /proc/meminfo
fi
if [ -r /sys/fs/cgroup/cgroup.controllers ]; then
  show cgroup2 /sys/fs/cgroup/cgroup.controllers
else
  # Like kubeadm, accept a cgroup v2 mount elsewhere. That of systemd's hybrid mode has no controllers.
  while read -r _ point type _; do
    if [ "$type" = cgroup2 ]; then show cgroup2-elsewhere "$point/cgroup.controllers"; fi
  done < /proc/mounts
  while read -r controller _ _ enabled; do
    if [ "$enabled" = 1 ]; then echo "cgroup1=$controller"; fi
  done < /proc/cgroups
fi
container=
if [ -r /run/systemd/container ]; then read -r container < /run/systemd/container; fi
echo "container=$container"

owner=
if [ -r /var/lib/slipway/cluster ]; then read -r owner < /var/lib/slipway/cluster; fi
if [ "$owner" = "$OWN_MARK" ]; then echo member=yes; echo inspected; exit 0; fi

if [ -n "$owner" ]; then echo kubernetes=Slipway; fi
source ../../scripts/foreign-k3s.sh
if foreign_k3s 2>/dev/null; then echo kubernetes=K3s; fi
while read -r path name; do
  if [ -e "$path" ]; then echo "kubernetes=$name"; fi
done <<LIST
/etc/kubernetes/kubelet.conf kubeadm
/etc/kubernetes/admin.conf kubeadm
/etc/kubernetes/manifests/kube-apiserver.yaml kubeadm
/var/snap/microk8s/current MicroK8s
/var/snap/k8s/current Canonical Kubernetes
/var/lib/rancher/rke2/agent RKE2
/var/lib/rancher/rke2/server RKE2
/etc/rancher/rke2/config.yaml RKE2
/etc/kubernetes/ssl/kube-node.pem RKE
/var/lib/k0s/bin k0s
/var/lib/k0s/pki k0s
/var/lib/k0s/kubelet.conf k0s
/etc/systemd/system/k0scontroller.service k0s
/etc/systemd/system/k0sworker.service k0s
LIST

if [ -r /etc/os-release ]; then . /etc/os-release; fi
source ../../scripts/architecture.sh
printf 'os=%s\nversion=%s\narch=%s\n' "${ID:-}" "${VERSION_ID:-}" "$arch"
show kernel /proc/sys/kernel/osrelease

if [ -n "$container" ]; then
  # The kubelet opens it to watch for OOM kills.
  [ -e /dev/kmsg ] || echo withheld=/dev/kmsg
  for key in $SYSCTLS; do
    path=/proc/sys/${key//.//}
    if [ -e "$path" ] && [ ! -w "$path" ]; then echo "withheld=$key"; fi
  done
fi

# A container has no module files, but sees the modules that its host has loaded.
for module in $MODULES; do
  [ -d "/sys/module/$module" ] || modprobe -n -q "$module" >/dev/null 2>&1 || echo "missing-module=$module"
done

directory=$IMAGE_DIRECTORY
if [ -n "$INHERITS" ]; then
  source ../../scripts/containerd/directories.sh
  containerd_directories
  directory=${containerd_root:-$directory}
fi
echo "image-directory=$directory"
# existing PATH: sets $directory to the path, or to its nearest ancestor that exists.
existing() {
  directory=$1
  while [ ! -e "$directory" ] && [ "${directory%/*}" != "$directory" ]; do directory=${directory%/*}; done
  directory=$(readlink -f "${directory:-/}")
}
# space KEY: prints the size and the available space of the file system of $directory, in KiB.
space() {
  while read -r _ size _ available _; do
    case "$available" in *[0-9]) echo "$1=$size $available" ;; esac
  done <<< "$(df -P -k "$directory" 2>/dev/null)"
}
existing "$directory"
space image-space
# The deepest mount at or above the directory counts, and the last of several at one path.
file_system='' deepest=0
if [ -n "$directory" ] && [ -r /proc/mounts ]; then
  while read -r _ point type _; do
    case "$directory/" in "${point%/}/"*) ;; *) continue ;; esac
    if [ "${#point}" -ge "$deepest" ]; then file_system=$type deepest=${#point}; fi
  done < /proc/mounts
fi
echo "file-system=$file_system"
show zfs /sys/module/zfs/version
existing /var/lib/kubelet
space kubelet-space

# With systemd-resolved, kubeadm gives the kubelet the list of its upstream servers. That file outlasts the service.
resolver=/run/systemd/resolve/resolv.conf
if [ ! -e "$resolver" ] || ! { grep -qE '^nameserver[[:space:]]+127\.0\.0\.53' /etc/resolv.conf || systemctl is-active -q systemd-resolved; } 2>/dev/null; then
  resolver=/etc/resolv.conf
fi
if [ -r "$resolver" ]; then
  echo "resolver=$resolver"
  while read -r key value _; do
    if [ "$key" = nameserver ]; then echo "nameserver=$value"; fi
  done <<< "$(cat "$resolver")"
fi

if [ -z "$PACKAGES" ]; then
  echo packages=
else
  # The status is 1 if dpkg does not know one of them.
  packages=$(dpkg-query -W -f='${db:Status-Status}:${Package} ' $PACKAGES 2>/dev/null)
  if [ $? -le 1 ]; then echo "packages=$packages"; fi
fi

if [ -r /proc/net/tcp ]; then
  ports=
  for table in /proc/net/tcp /proc/net/tcp6; do
    [ -r "$table" ] || continue
    # The state 0A is LISTEN. Ports are hexadecimal.
    while read -r _ address _ state _; do
      if [ "$state" = 0A ]; then ports="$ports ${address##*:}"; fi
    done <<< "$(cat "$table")"
  done
  echo "ports=$ports"
fi

source ./firewalls.sh
echo inspected
