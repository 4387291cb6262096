# Undoes what kubeadm and the CNI did on a host that has this cluster's marker. The host's own settings stay.
# Parameters: VIP.

source ../../../host/scripts/runtime-socket.sh
kubeadm reset -f --cri-socket "$socket" >/dev/null
rm -rf /etc/cni/net.d/* /var/lib/slipway/joined /var/lib/slipway/making /var/lib/slipway/upgraded /var/lib/slipway/upgrading \
  /var/lib/slipway/restored /var/lib/slipway/restoring /var/lib/slipway/before-restore
source ./remove-links.sh
source ../../../host/scripts/clean-node-network.sh
