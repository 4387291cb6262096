import { shellScript } from '../../host/shell-script.ts'
import type { SnapshotSource } from '../../lan/backup.ts'

const ETCD = '/var/lib/etcd'

export const kubeadmEtcd: SnapshotSource = {
  distribution: 'kubeadm',
  datastore: 'etcd',
  // The only volume of the etcd pod that has room for a snapshot.
  directory: ETCD,
  script: shellScript('distributions/kubeadm/scripts/snapshot.sh'),
  requiredFile: '/etc/kubernetes/pki/ca.key',
  digestAtEnd: false,
  incompleteRemedy: (machine) =>
    `Check that the etcd image on ${machine} has etcdutl and that /etc/kubernetes/pki/ca.key exists.`,
  remedy: (machine) => `Check that etcd is running on ${machine}: kubectl -n kube-system get pod etcd-${machine}`,
}
