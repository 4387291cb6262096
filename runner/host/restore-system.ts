/**
 * Gives an existing machine its system back when it is a node no longer: the firewall goes, the system updates itself again,
 * packages are held no longer, files that others had in the places of ours are back. Without a cluster the kubelet would start
 * again and again, so it is switched off. What preparation wrote down goes too: a machine that comes back is prepared anew.
 */
export const HAND_BACK = `
  for unit in kubelet.service slipway-firewall.service; do systemctl disable --now "$unit" >/dev/null 2>&1 || true; done
  nft delete table inet slipway 2>/dev/null || true
  for unit in apt-daily.timer apt-daily-upgrade.timer unattended-upgrades.service; do
    systemctl unmask "$unit" >/dev/null 2>&1 || true
    # Masking stopped it, and the next boot may be months away.
    if systemctl is-enabled "$unit" >/dev/null 2>&1; then systemctl start "$unit" >/dev/null 2>&1 || true; fi
  done
  # What it would switch on comes with the next boot.
  systemctl unmask swap.target >/dev/null 2>&1 || true
  for package in kubeadm kubectl kubelet containerd.io cri-o; do apt-mark unhold "$package" >/dev/null 2>&1 || true; done
  others=
  if [ -e /var/lib/slipway/files ]; then
    while read -r path units; do
      if [ ! -e "$path.before-slipway" ]; then continue; fi
      mv "$path.before-slipway" "$path" && sed -i "s#^$path .*##" /var/lib/slipway/files || exit 1
      if [ "$units" != - ]; then others="$others \${units//,/ }"; fi
    done < /var/lib/slipway/files
  fi
  for file in /etc/cni/before-slipway/*; do
    [ -e "$file" ] || continue
    mkdir -p /etc/cni/net.d && mv -f "$file" /etc/cni/net.d/ || exit 1
  done
  rmdir /etc/cni/before-slipway 2>/dev/null || true
  rm -f /etc/systemd/system/slipway-firewall.service /etc/modules-load.d/slipway.conf /etc/sysctl.d/90-slipway.conf \\
    /etc/containerd/conf.d/slipway-folders.toml /etc/apt/sources.list.d/slipway-*.list /etc/apt/keyrings/slipway-* /var/lib/slipway/prepared || exit 1
  rm -rf /etc/slipway /run/slipway || exit 1
  systemctl daemon-reload
  if [ -n "$others" ]; then systemctl try-restart $others || true; fi
`
