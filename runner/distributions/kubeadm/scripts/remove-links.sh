# Deletes CNI network links. A bridge left by an earlier cluster keeps its address, and Flannel then cannot set up pod
# networking. Flannel's old subnet goes too, or the first pod would create the bridge with that address again.

for link in cni0 flannel.1 flannel-wg kube-ipvs0 cilium_host cilium_net cilium_vxlan vxlan.calico nodelocaldns; do ip link delete "$link" 2>/dev/null || true; done
rm -f /run/flannel/subnet.env
