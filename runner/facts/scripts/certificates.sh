# Prints a node's certificates: `cert=` for each renewable one (kubeadm's on a control plane, K3s's on any node) and `ca=`
# for each CA, which is never renewed. Values are base64 of PEM, as in kubeconfigs, or of DER. Certificates are public,
# and a private key in the same file is never printed.
#
# The files are listed by name. Old K3s releases leave files that later ones neither use nor renew, and users keep their
# own certificates next to kubeadm's because the API server mounts that directory.
# https://kubernetes.io/docs/tasks/administer-cluster/kubeadm/kubeadm-certs/
# https://github.com/k3s-io/k3s/blob/master/pkg/util/services/services.go

# first_of NAME FILE: prints the first certificate in FILE, using only shell builtins.
first_of() {
  [ -r "$2" ] || return 0
  local IFS=$' \t\r\n' line body
  while read -r line; do
    [ "${line:0:27}" = '-----BEGIN CERTIFICATE-----' ] || continue
    read -r -d - body || break
    # shellcheck disable=SC2086 # Word splitting removes the line breaks.
    printf %s "$1=" $body $'\n'
    break
  done < "$2"
}
if [ -e /etc/kubernetes/manifests/kube-apiserver.yaml ]; then
  for name in apiserver apiserver-kubelet-client apiserver-etcd-client front-proxy-client etcd/server etcd/peer \
    etcd/healthcheck-client; do
    first_of cert "/etc/kubernetes/pki/$name.crt"
  done
  for file in admin controller-manager scheduler super-admin; do
    if [ -e "/etc/kubernetes/$file.conf" ]; then sed -n 's/^ *client-certificate-data: */cert=/p' "/etc/kubernetes/$file.conf"; fi
  done
  for name in ca etcd/ca front-proxy-ca; do first_of ca "/etc/kubernetes/pki/$name.crt"; done
elif [ -e /var/lib/rancher/k3s/agent ]; then
  for name in server-ca client-ca request-header-ca etcd/server-ca etcd/peer-ca; do
    first_of ca "/var/lib/rancher/k3s/server/tls/$name.crt"
  done
  for name in server/tls/client-admin server/tls/client-auth-proxy server/tls/client-controller server/tls/client-kube-apiserver \
    server/tls/client-scheduler server/tls/client-supervisor server/tls/serving-kube-apiserver server/tls/etcd/client \
    server/tls/etcd/peer-server-client server/tls/etcd/server-client agent/client-kubelet agent/serving-kubelet; do
    first_of cert "/var/lib/rancher/k3s/$name.crt"
  done
fi
