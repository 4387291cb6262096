# Defines `renew_expired_kubelet` for control planes. A running kubelet rotates its client certificate, but once that
# has expired the kubelet exits, taking the static pods with it, and kubeadm does not renew it. Parameters: NODE.
# https://kubernetes.io/docs/setup/production-environment/tools/kubeadm/troubleshooting-kubeadm/#kubelet-client-cert

renew_expired_kubelet() {
  pem=/var/lib/kubelet/pki/kubelet-client-current.pem
  if [ ! -e "$pem" ] || openssl x509 -checkend 0 -noout -in "$pem" >/dev/null; then return 0; fi
  user=$(kubeadm kubeconfig user --org system:nodes --client-name "system:node:$NODE" 2>/dev/null) ||
    { echo "error: kubeadm could not issue a new kubelet certificate" >&2; return 1; }
  for part in certificate key; do printf '%s\n' "$user" | sed -n "s/^ *client-$part-data: *//p" | base64 -d; done > "$pem"
  systemctl restart kubelet
}
