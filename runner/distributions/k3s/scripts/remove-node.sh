# Uninstalls K3s from a node that leaves the cluster and restores the host's settings. Parameters: FENCE, MARK, DIALED,
# VIP, CNI.

set -eu
source ../../../host/scripts/guard.sh
if [ "$owner" = "$MARK" ]; then
  source ./uninstall.sh
  source ../../../host/scripts/restore-system.sh
  rm -f /var/lib/slipway/cluster
fi
