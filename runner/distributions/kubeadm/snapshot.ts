import { DESCRIBE, filesOf, ownHostOnly, type SnapshotSource } from '../../backup/snapshot-source.ts'

const ETCD = '/var/lib/etcd'

/** etcd is asked through its own pod, whatever the container runtime is, so no etcdctl has to be on the host. */
export const kubeadmEtcd: SnapshotSource = {
  distribution: 'kubeadm',
  datastore: 'etcd',
  // Of those that kubeadm gives the etcd pod, the one with room.
  folder: ETCD,
  take: `
${ownHostOnly(ETCD)}
file=${ETCD}/slipway-$ID.db
kube() { kubectl --kubeconfig /etc/kubernetes/admin.conf -n kube-system "$@"; }
pki=/etc/kubernetes/pki/etcd
kube exec "etcd-$NODE" -c etcd -- etcdctl --endpoints=https://127.0.0.1:2379 --cacert=$pki/ca.crt --cert=$pki/server.crt --key=$pki/server.key snapshot save "$file" >/dev/null
status=$(kube exec "etcd-$NODE" -c etcd -- etcdutl snapshot status "$file" -w json)
echo "status=$status"
${DESCRIBE}
echo "kubernetes=$(kubeadm version -o short)"
${filesOf("find /etc/kubernetes -type f -size -200k -not -path '/etc/kubernetes/tmp/*'")}
`,
  needs: '/etc/kubernetes/pki/ca.key',
  digestAtEnd: false,
  incompleteRemedy: (machine) =>
    `Check that the etcd image on ${machine} has etcdutl and that /etc/kubernetes/pki/ca.key exists.`,
  remedy: (machine) => `See that etcd on ${machine} runs: kubectl -n kube-system get pod etcd-${machine}`,
}
