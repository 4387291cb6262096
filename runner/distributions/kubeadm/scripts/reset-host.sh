# Resets the node and restores the host's settings. /var/lib/slipway goes last: while it exists, the host counts as not
# yet reset. Parameters: FENCE, MARK, VIP.

set -u
export LC_ALL=C PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
source ../../../host/scripts/guard.sh
exec 9> /var/lib/slipway/kubeadm.lock
flock -w 600 9 || { echo "error: kubeadm is still running on this host" >&2; exit 1; }
if [ "$owner" = "$MARK" ]; then
  set -e
  source ./reset.sh
  set +e
fi
source ../../../host/scripts/restore-system.sh
rm -rf /var/lib/slipway
