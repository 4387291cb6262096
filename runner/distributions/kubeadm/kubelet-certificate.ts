/**
 * A shell function for control planes. A kubelet renews its client certificate while it runs; once that has ended it asks for
 * no other and ends itself, with all static pods, and kubeadm does not care for it. Expects NODE.
 * @see https://kubernetes.io/docs/setup/production-environment/tools/kubeadm/troubleshooting-kubeadm/#kubelet-client-cert
 */
export const KUBELET_CERTIFICATE = `
renew_ended_kubelet() {
  pem=/var/lib/kubelet/pki/kubelet-client-current.pem
  if [ ! -e "$pem" ] || openssl x509 -checkend 0 -noout -in "$pem" >/dev/null; then return 0; fi
  user=$(kubeadm kubeconfig user --org system:nodes --client-name "system:node:$NODE" 2>/dev/null) ||
    { echo "error: kubeadm made no new certificate for the kubelet" >&2; return 1; }
  for part in certificate key; do printf '%s\\n' "$user" | sed -n "s/^ *client-$part-data: *//p" | base64 -d; done > "$pem"
  systemctl restart kubelet
}
`
