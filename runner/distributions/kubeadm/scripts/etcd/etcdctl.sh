# Defines `ctl`, which runs etcdctl inside the local etcd container. Hosts have no etcdctl, and the API server may be
# down.

source ../running-container.sh
in_etcd() {
  case "$socket" in
    *crio*) crictl exec "$etcd" "$@" ;;
    *) ctr -n k8s.io tasks exec --exec-id "slipway-$$-$RANDOM" "$etcd" "$@" ;;
  esac
}
etcd=$(running_container etcd)
if [ -z "$etcd" ]; then echo "etcd is not running on this host" >&2; exit "$EXIT_NO_ETCD"; fi
ctl() {
  in_etcd etcdctl --endpoints https://127.0.0.1:2379 \
    --cacert /etc/kubernetes/pki/etcd/ca.crt --cert /etc/kubernetes/pki/etcd/server.crt --key /etc/kubernetes/pki/etcd/server.key "$@"
}
