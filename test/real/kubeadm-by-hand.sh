#!/bin/bash
# Turns a prepared host into a one-node kubeadm cluster, as its owner would. It needs /root/flannel.yaml.
set -euo pipefail
export KUBECONFIG=/etc/kubernetes/admin.conf
kubeadm init --kubernetes-version v1.36.3 --pod-network-cidr 10.244.0.0/16 > /root/init.log 2>&1 ||
  { tail -n 20 /root/init.log >&2; exit 1; }
kubectl taint nodes --all node-role.kubernetes.io/control-plane-
kubectl -n kube-system rollout status daemonset/kube-proxy --timeout=150s
kubectl apply -f /root/flannel.yaml
kubectl wait --for=condition=Ready nodes --all --timeout=150s
kubectl -n kube-system wait --for=condition=Available deployment/coredns --timeout=150s
