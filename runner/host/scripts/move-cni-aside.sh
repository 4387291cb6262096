# Moves existing CNI configuration aside before a host joins a cluster; restore-system.sh puts it back. The container
# runtime uses the first file by name, so a file left by `kubeadm reset` would win permanently, and podman's until the
# cluster's own exists.

for file in /etc/cni/net.d/*; do
  [ -e "$file" ] || continue
  mkdir -p /etc/cni/before-slipway
  mv -f "$file" /etc/cni/before-slipway/
done
