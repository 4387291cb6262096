# kube-vip reads the admin kubeconfig once and keeps running when K3s restarts. If K3s has renewed that certificate, a
# kube-vip on standby can no longer take over the address once the old one expires.
# On a server, call `note_kubeconfig` before K3s restarts and `refresh_kube_vip` when it is ready again. The marker
# kube-vip-kubeconfig holds the digest of the kubeconfig that kube-vip may still be using, so the next run can finish an
# interrupted one. The wait is six minutes, because the kubelet may delay a container restart by five. Requires `fail`.
# The digest also covers the file that names kube-vip's interface, which a start of K3s rewrites.

kubeconfig_digest() { cat /etc/rancher/k3s/k3s.yaml /run/slipway-kube-vip.yaml 2>/dev/null | sha256sum | cut -d' ' -f1; }
kube_vip_container() { k3s crictl ps -q --name '^kube-vip$' --state Running; }
# await_kube_vip IMAGE: waits five minutes for a container that is still running five seconds later.
await_kube_vip() {
  for _ in $(seq 150); do
    seen=$(kube_vip_container)
    if [ -n "$seen" ]; then
      sleep 5
      if [ "$(kube_vip_container)" = "$seen" ]; then return 0; fi
    fi
    sleep 2
  done
  fail "kube-vip does not stay up; check that this host can pull $1, and the pod's log in /var/log/pods"
}
note_kubeconfig() {
  [ -e /var/lib/slipway/kube-vip-kubeconfig ] || kubeconfig_digest > /var/lib/slipway/kube-vip-kubeconfig || fail "writing /var/lib/slipway/kube-vip-kubeconfig"
}
restart_kube_vip() {
  old=$(kube_vip_container) || fail "listing the containers of K3s"
  # A container that is not running reads the new kubeconfig when it starts.
  if [ -z "$old" ]; then return 0; fi
  # shellcheck disable=SC2086 # There may be several container IDs.
  k3s crictl stop --timeout 20 $old >/dev/null || fail "stopping kube-vip"
  for _ in $(seq 180); do
    new=$(kube_vip_container)
    if [ -n "$new" ] && [ "$new" != "$old" ]; then return 0; fi
    sleep 2
  done
  fail "kube-vip did not start again with the renewed certificate"
}
refresh_kube_vip() {
  if [ ! -e /var/lib/slipway/kube-vip-kubeconfig ]; then return 0; fi
  if [ "$(cat /var/lib/slipway/kube-vip-kubeconfig)" != "$(kubeconfig_digest)" ]; then restart_kube_vip; fi
  rm -f /var/lib/slipway/kube-vip-kubeconfig
}
