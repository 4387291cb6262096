# Resets a node that leaves the cluster and restores the host's settings. Parameters: FENCE, MARK, VIP.

set -eu
source ../../../host/scripts/guard.sh
# An abandoned join may still be running.
exec 9> /var/lib/slipway/kubeadm.lock
flock -w 240 9 || { echo "kubeadm is still running on this host" >&2; exit 1; }
if [ "$owner" = "$MARK" ]; then
  source ./reset.sh
  source ../../../host/scripts/restore-system.sh
  rm -f /var/lib/slipway/cluster
fi
