/** Polls, two seconds apart. The kubelet may delay the restart of a container by up to five minutes. */
const POLLS = 180

/** Holds the digest of the kubeconfig that kube-vip may still be using, until kube-vip has been checked. */
export const KUBE_VIP_PENDING = '/var/lib/slipway/kube-vip-kubeconfig'

/**
 * kube-vip reads the admin kubeconfig once and keeps running when K3s restarts. If K3s has renewed that certificate, a
 * kube-vip on standby can no longer take over the address once the old one expires.
 *
 * Shell functions for a server: call `note_kubeconfig` before K3s restarts, and `refresh_kube_vip` when it is ready
 * again. The marker lets the next run finish an interrupted one. Expects `fail`.
 */
export const K3S_KUBE_VIP = `
kubeconfig_digest() { sha256sum /etc/rancher/k3s/k3s.yaml 2>/dev/null | cut -d' ' -f1; }
kube_vip_container() { k3s crictl ps -q --name '^kube-vip$' --state Running; }
note_kubeconfig() {
  [ -e ${KUBE_VIP_PENDING} ] || kubeconfig_digest > ${KUBE_VIP_PENDING} || fail "writing ${KUBE_VIP_PENDING}"
}
restart_kube_vip() {
  old=$(kube_vip_container) || fail "listing the containers of K3s"
  # A container that is not running reads the new kubeconfig when it starts.
  if [ -z "$old" ]; then return 0; fi
  k3s crictl stop --timeout 20 $old >/dev/null || fail "stopping kube-vip"
  for poll in $(seq ${POLLS}); do
    new=$(kube_vip_container)
    if [ -n "$new" ] && [ "$new" != "$old" ]; then return 0; fi
    sleep 2
  done
  fail "kube-vip did not start again with the renewed certificate"
}
refresh_kube_vip() {
  if [ ! -e ${KUBE_VIP_PENDING} ]; then return 0; fi
  if [ "$(cat ${KUBE_VIP_PENDING})" != "$(kubeconfig_digest)" ]; then restart_kube_vip; fi
  rm -f ${KUBE_VIP_PENDING}
}
`
