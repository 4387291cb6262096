# Waits for a kubeadm that is still running after a lost SSH connection, then prints whether its join was interrupted.
# Parameters: FENCE, MARK.

set -eu
source ../../../host/scripts/guard.sh
exec 9> /var/lib/slipway/kubeadm.lock
flock -w 420 9 || { echo "kubeadm is still running on this host" >&2; exit 1; }
if [ -e /var/lib/slipway/making ] && [ ! -e /var/lib/slipway/joined ]; then echo interrupted=yes; fi
