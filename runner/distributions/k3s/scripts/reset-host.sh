# Uninstalls K3s and restores the host's settings. A host that was prepared but never joined has no marker yet, and is
# recognized by the first line of config.yaml. /var/lib/slipway goes last: while it exists, the host counts as not yet
# reset.
# Parameters: FENCE, MARK, DIALED, VIP, CNI.

set -u
export LC_ALL=C PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
source ../../../host/scripts/guard.sh
exec 9> /var/lib/slipway/kubeadm.lock
flock -w 600 9 || { echo "error: kubeadm is still running on this host" >&2; exit 1; }
if [ "$owner" = "$MARK" ] || [ "$(head -n 1 /etc/rancher/k3s/config.yaml 2>/dev/null)" = "# Slipway" ]; then
  set -e
  source ./uninstall.sh
  set +e
fi
source ../../../host/scripts/restore-system.sh
rm -rf /var/lib/slipway
