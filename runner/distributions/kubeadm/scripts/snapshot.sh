# Takes an etcd snapshot through the etcd pod, which works with any container runtime and needs no etcdctl on the host.
# Parameters: MARK, NODE, ID.

source ../../../backup/scripts/begin-snapshot.sh
remove_stale /var/lib/etcd/slipway-*
file=/var/lib/etcd/slipway-$ID.db
kube() { kubectl --kubeconfig /etc/kubernetes/admin.conf -n kube-system "$@"; }
pki=/etc/kubernetes/pki/etcd
kube exec "etcd-$NODE" -c etcd -- etcdctl --endpoints=https://127.0.0.1:2379 --cacert=$pki/ca.crt --cert=$pki/server.crt --key=$pki/server.key snapshot save "$file" >/dev/null
status=$(kube exec "etcd-$NODE" -c etcd -- etcdutl snapshot status "$file" -w json)
echo "status=$status"
source ../../../backup/scripts/describe-snapshot.sh
echo "kubernetes=$(kubeadm version -o short)"
small_files() { find /etc/kubernetes -type f -size -200k -not -path '/etc/kubernetes/tmp/*'; }
source ../../../backup/scripts/print-files.sh
