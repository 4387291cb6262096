# Marks the host's join as interrupted, so that the next join resets the host first. Parameters: FENCE, MARK.

set -eu
source ../../../host/scripts/guard.sh
exec 9> /var/lib/slipway/kubeadm.lock
flock -w 60 9 || { echo "kubeadm is still running on this host" >&2; exit 1; }
date -u +%FT%TZ > /var/lib/slipway/making
rm -f /var/lib/slipway/joined
