# Restarts the kubelet, which registers its Node only at startup and needs no token while it has its own certificate.
# Admission forbids a kubelet to set control plane labels, so they are set here as in kubeadm's `mark-control-plane`.
# Parameters: FENCE, MARK, NODE, ROLE, TAINTS (separated by spaces).

set -eu
source ../../../host/scripts/guard.sh
exec 9> /var/lib/slipway/kubeadm.lock
flock -w 60 9 || { echo "kubeadm is still running on this host" >&2; exit 1; }
source ./kubelet-certificate.sh
if [ ! -e /var/lib/slipway/joined ]; then echo member=no; exit 0; fi
if [ ! -e /etc/kubernetes/kubelet.conf ]; then
  # The host was reset manually, and only the marker is left.
  rm -f /var/lib/slipway/joined
  echo member=no
  exit 0
fi
if [ "$ROLE" = control-plane ]; then renew_expired_kubelet; fi
systemctl restart kubelet
echo member=yes
if [ "$ROLE" = control-plane ]; then
  admin=/etc/kubernetes/admin.conf
  registered=no
  for _ in $(seq 30); do
    if kubectl --kubeconfig "$admin" get node "$NODE" >/dev/null 2>&1; then registered=yes; break; fi
    sleep 2
  done
  if [ "$registered" = yes ]; then
    kubectl --kubeconfig "$admin" label node "$NODE" --overwrite node-role.kubernetes.io/control-plane= node.kubernetes.io/exclude-from-external-load-balancers= >/dev/null
    # shellcheck disable=SC2086 # Each taint is one argument.
    if [ -n "$TAINTS" ]; then kubectl --kubeconfig "$admin" taint node "$NODE" --overwrite $TAINTS >/dev/null; fi
  fi
fi
