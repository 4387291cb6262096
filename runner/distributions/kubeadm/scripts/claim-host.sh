# Marks the host as this cluster's and records that kubeadm is about to run. Parameters: MARK.

source ./disable-other-cni.sh
printf '%s\n' "$MARK" > /var/lib/slipway/cluster
date -u +%FT%TZ > /var/lib/slipway/making
# A restore that was begun here and given up: what is made now is no part of it, and must not be taken for one.
rm -f /var/lib/slipway/restoring
