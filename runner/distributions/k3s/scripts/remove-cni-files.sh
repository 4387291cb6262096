# Removes the cluster's own files from /etc/cni/net.d, by name: the user's files may be there too, if they were added
# later or the host joined under Slipway 0.1.0. Parameters: CNI.

case "$CNI" in
  calico) rm -f /etc/cni/net.d/10-calico.conflist /etc/cni/net.d/calico-kubeconfig ;;
  cilium)
    rm -f /etc/cni/net.d/05-cilium.conflist
    # Cilium disables every other configuration by renaming it (`cni.exclusive`).
    for file in /etc/cni/net.d/*.cilium_bak; do
      if [ -e "$file" ] && [ ! -e "${file%.cilium_bak}" ]; then mv "$file" "${file%.cilium_bak}"; fi
    done
    ;;
esac
