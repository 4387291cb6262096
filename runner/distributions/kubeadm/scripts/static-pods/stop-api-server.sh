# Makes a control plane that is about to leave etcd work like a worker, and undoes that if the endpoint then does not
# respond. An API server without its etcd member would fail every request, and it can only take itself out of the
# `kubernetes` Service while etcd works. etcd's manifest stays, because `kubeadm reset` finds the data by it.
# Parameters: FENCE, MARK, ENDPOINT.

set -eu
source ../../../../host/scripts/guard.sh
if [ "$owner" != "$MARK" ]; then echo "${owner:-none}" >&2; exit "$EXIT_NOT_OWNED"; fi
exec 9> /var/lib/slipway/kubeadm.lock
flock -w 120 9 || { echo "an earlier attempt is still running on this host" >&2; exit 1; }
source ../kube-vip/functions.sh
manifests=/etc/kubernetes/manifests
pods='kube-vip kube-scheduler kube-controller-manager kube-apiserver'
# The kubelet ignores files whose names start with a dot.
stop_pod() {
  if [ -e "$manifests/$1.yaml" ]; then mv "$manifests/$1.yaml" "$manifests/.$1.demoted"; fi
}
await_stopped() {
  for _ in $(seq 60); do
    if [ -z "$(running_container "$1")" ]; then return 0; fi
    sleep 1
  done
  return 1
}
undo() {
  for pod in $pods; do
    if [ -e "$manifests/.$pod.demoted" ]; then mv "$manifests/.$pod.demoted" "$manifests/$pod.yaml"; fi
  done
  await_endpoint || true
  echo "error: $1, so it serves the API again" >&2
  exit "$EXIT_ENDPOINT_UNSERVED"
}
use_endpoint() {
  sed -i "s|server: .*|server: https://$ENDPOINT|" "/etc/kubernetes/$1"
}

use_endpoint admin.conf
# kube-vip goes first: it needs the local API server to give up its lease, or the others would wait for it to expire.
stop_pod kube-vip
await_stopped kube-vip || undo "kube-vip did not stop"
await_endpoint || undo "$ENDPOINT did not respond from this host"
# The kubelet of a control plane uses the local API server. Restarting it restarts no pod.
if [ -e "$manifests/kube-apiserver.yaml" ]; then
  use_endpoint kubelet.conf
  systemctl restart kubelet
fi
for pod in $pods; do stop_pod "$pod"; done
await_stopped kube-apiserver || undo "the API server did not stop"
await_endpoint || undo "$ENDPOINT did not respond without this control plane"
