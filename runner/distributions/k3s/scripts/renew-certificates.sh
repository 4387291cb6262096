# Restarts K3s, which renews the certificates that expire soon. Containers keep running. The kubelet's certificate is
# reissued at every start, so a new one proves that an agent has reached its server. Parameters: FENCE, MARK, ROLE.
# https://github.com/k3s-io/k3s/blob/master/pkg/daemons/control/deps/deps.go (createClientCertKey)
# https://github.com/k3s-io/k3s/blob/master/pkg/agent/config/config.go (getKubeletClientCert)

set -u
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
source ./guard.sh
if [ "$owner" != "$MARK" ]; then echo "${owner:-none}" >&2; exit "$EXIT_NOT_OWNED"; fi
if [ "$ROLE" = server ]; then unit=k3s.service; else unit=k3s-agent.service; fi
source ./restart.sh
source ./kube-vip.sh
kubelet() { cat /var/lib/rancher/k3s/agent/client-kubelet.crt 2>/dev/null; }
before=$(kubelet)
is_up() {
  [ "$(kubelet)" != "$before" ] || return 1
  [ "$ROLE" = agent ] || k3s kubectl get --raw /readyz >/dev/null 2>&1
}
if [ "$ROLE" = server ]; then note_kubeconfig; fi
restart_k3s
await_k3s
refresh_kube_vip
source ../../../facts/scripts/certificates.sh
if [ "$ROLE" = server ]; then echo slipway-admin-conf-begin; cat /etc/rancher/k3s/k3s.yaml; fi
