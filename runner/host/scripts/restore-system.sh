# Restores the system settings of an existing host that is no longer a node: removes Slipway's firewall, re-enables
# automatic updates, releases package holds and puts back the files that Slipway replaced. The kubelet is disabled, because
# it would restart forever without a cluster. The preparation record is removed, so a returning host is prepared again.

for unit in kubelet.service slipway-firewall.service; do systemctl disable --now "$unit" >/dev/null 2>&1 || true; done
nft delete table inet slipway 2>/dev/null || true
if [ ! -e /var/lib/slipway/workstation ]; then
  source ./unmask/all.sh
fi
for package in kubeadm kubectl kubelet containerd.io cri-o; do apt-mark unhold "$package" >/dev/null 2>&1 || true; done
if [ -e /etc/apt/sources.list.d/slipway-nvidia-container-toolkit.list ]; then
  apt-mark unhold libnvidia-container-tools libnvidia-container1 nvidia-container-toolkit nvidia-container-toolkit-base >/dev/null 2>&1 || true
fi
# The GPU driver stays installed.
if [ -s /var/lib/slipway/gpu-holds ]; then xargs -r apt-mark unhold < /var/lib/slipway/gpu-holds >/dev/null 2>&1 || true; fi
others=
# shellcheck disable=SC2094 # sed -i replaces the file, and the loop keeps reading the old one.
if [ -e /var/lib/slipway/files ]; then
  while read -r path units; do
    if [ ! -e "$path.before-slipway" ]; then continue; fi
    mv "$path.before-slipway" "$path" && sed -i "s#^$path .*##" /var/lib/slipway/files || exit 1
    if [ "$units" != - ]; then others="$others ${units//,/ }"; fi
  done < /var/lib/slipway/files
fi
for file in /etc/cni/before-slipway/*; do
  [ -e "$file" ] || continue
  mkdir -p /etc/cni/net.d && mv -f "$file" /etc/cni/net.d/ || exit 1
done
rmdir /etc/cni/before-slipway 2>/dev/null || true
rm -f /etc/systemd/system/slipway-firewall.service /etc/modules-load.d/slipway.conf /etc/sysctl.d/90-slipway.conf \
  /etc/containerd/conf.d/slipway-folders.toml /etc/apt/sources.list.d/slipway-*.list /etc/apt/keyrings/slipway-* /var/lib/slipway/prepared || exit 1
rm -f /etc/cloud/cloud.cfg.d/99-slipway-hostname.cfg /etc/crio/crio.conf.d/50-slipway.conf \
  /etc/containers/registries.conf.d/50-slipway.conf /etc/tmpfiles.d/slipway-flannel.conf || exit 1
rm -f /etc/systemd/system/kubelet.service.d/50-slipway.conf /etc/systemd/system/kubelet.service.d/slipway-*.conf || exit 1
# Registry logins, CAs and the proxy. The runtime holds them in memory too.
if grep -qx '# Registry logins from Slipway' /etc/containerd/config.toml 2>/dev/null; then rm -f /etc/containerd/config.toml || exit 1; fi
if [ -e /var/lib/slipway/egress ]; then
  for unit in containerd.service crio.service; do
    if grep -q " $unit$" /var/lib/slipway/files; then others="$others $unit"; fi
  done
fi
rm -f /etc/apt/apt.conf.d/90slipway-proxy /etc/crio/crio.conf.d/60-slipway-logins.conf /var/lib/slipway/egress \
  /etc/systemd/system/containerd.service.d/slipway-proxy.conf /etc/systemd/system/crio.service.d/slipway-proxy.conf || exit 1
for file in /usr/local/share/ca-certificates/slipway-*.crt; do
  [ -e "$file" ] || continue
  rm -f /usr/local/share/ca-certificates/slipway-*.crt && update-ca-certificates --fresh >/dev/null || exit 1
done
rm -rf /etc/slipway /run/slipway || exit 1
systemctl daemon-reload
# shellcheck disable=SC2086 # A list of units.
if [ -n "$others" ]; then systemctl try-restart $others || true; fi
