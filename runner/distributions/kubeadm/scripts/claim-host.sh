# Marks the host as this cluster's and records that kubeadm is about to run. Parameters: MARK.

source ./disable-other-cni.sh
printf '%s\n' "$MARK" > /var/lib/slipway/cluster
date -u +%FT%TZ > /var/lib/slipway/making
# Clear any abandoned restore, so that the new node is not mistaken for part of it.
rm -f /var/lib/slipway/restoring
