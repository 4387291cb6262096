#!/bin/bash
# Turns three blank hosts into three Ready nodes, as an administrator's script would, and prints the time of each phase.
# Environment: MIRROR, REGISTRY, FLANNEL (a URL), KEY and USER_NAME. Arguments: name=address, the control plane first.
# A second run changes nothing.
set -euo pipefail
on() { # on ADDRESS COMMAND...
  local address=$1
  shift
  ssh -F none -i "$KEY" -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o LogLevel=ERROR "$USER_NAME@$address" sudo "$@"
}
prepare() { # prepare NAME ADDRESS
  { echo "NAME=$1 MIRROR=$MIRROR REGISTRY=$REGISTRY"; cat "$(dirname "$0")/prepare.sh"; } | on "$2" bash -s
}
all() { # all: waits for the background jobs and fails if one did
  local job
  for job in "$@"; do wait "$job"; done
}

jobs=()
for host in "$@"; do prepare "${host%%=*}" "${host#*=}" & jobs+=($!); done
all "${jobs[@]}"
echo "at $SECONDS s: prepared"

first=${1#*=}
join=$(on "$first" bash -s << X
set -e
export KUBECONFIG=/etc/kubernetes/admin.conf
if [ ! -e \$KUBECONFIG ]; then
  kubeadm init --kubernetes-version v1.36.3 --pod-network-cidr 10.244.0.0/16 --service-cidr 10.96.0.0/16 \
    --apiserver-advertise-address $first --node-name ${1%%=*} > /root/kubeadm-init.log 2>&1 || { tail -n 20 /root/kubeadm-init.log >&2; exit 1; }
fi
kubectl apply -f $FLANNEL > /root/flannel.log
kubeadm token create --ttl 2h --print-join-command 2> /dev/null
X
)
echo "at $SECONDS s: control plane up"

jobs=()
for host in "${@:2}"; do
  on "${host#*=}" bash -s << X & jobs+=($!)
[ -e /etc/kubernetes/kubelet.conf ] || $join --node-name ${host%%=*} > /root/kubeadm-join.log 2>&1 || { tail -n 20 /root/kubeadm-join.log >&2; exit 1; }
X
done
all "${jobs[@]}"
echo "at $SECONDS s: joined"

on "$first" bash -s << X
set -e
export KUBECONFIG=/etc/kubernetes/admin.conf
until [ "\$(kubectl get nodes --no-headers 2> /dev/null | wc -l)" = $# ]; do sleep 1; done
kubectl wait --for=condition=Ready nodes --all --timeout=600s > /dev/null
kubectl -n kube-system wait --for=condition=Available deployment/coredns --timeout=600s > /dev/null
X
