# Runs `kubeadm join` once. The marker `joined` records success, and an interrupted join is reset first. FILES are
# written afterwards, when the node has its credentials.
# Parameters: FENCE, MARK, CONFIG, FILES, JOIN_SECONDS, MEMBER (`yes` if the cluster reports the node as fully joined).

set -eu
source ../../../host/scripts/guard.sh
source ../../../host/scripts/runtime-socket.sh
# Wait for a kubeadm that is still running after a lost SSH connection. Never reset the host underneath it.
exec 9> /var/lib/slipway/kubeadm.lock
flock -w 600 9 || { echo "kubeadm is still running on this host" >&2; exit 1; }
# The join succeeded but was interrupted before it was recorded. The node may run pods, so it is not reset.
if [ "$MEMBER" = yes ] && [ "$owner" = "$MARK" ] && [ -e /etc/kubernetes/kubelet.conf ] && [ ! -e /var/lib/slipway/joined ]; then
  source ./write-files.sh
  date -u +%FT%TZ > /var/lib/slipway/joined
fi
if [ ! -e /var/lib/slipway/joined ]; then
  source ../../../host/scripts/start-runtime.sh
  if [ -e /etc/kubernetes/kubelet.conf ] || [ -e /etc/kubernetes/pki/ca.crt ]; then
    source ./reset-interrupted.sh
  fi
  source ./claim-host.sh
  source ./write-config.sh
  timeout "$JOIN_SECONDS" kubeadm join --config "$config"
  source ./write-files.sh
  date -u +%FT%TZ > /var/lib/slipway/joined
fi
rm -f /var/lib/slipway/making /var/lib/slipway/restoring
