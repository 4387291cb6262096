import { shellScript } from '../../host/shell-script.ts'
import type { SnapshotSource } from '../../lan/backup.ts'

const DATABASE_DIRECTORY = '/var/lib/rancher/k3s/server/db'

const common = {
  distribution: 'k3s',
  directory: DATABASE_DIRECTORY,
  requiredFile: '/etc/rancher/k3s/token',
  incompleteRemedy: (machine: string) =>
    `Check that K3s responds on ${machine} (\`k3s kubectl get nodes\`) and that /etc/rancher/k3s/token exists.`,
} as const

export const k3sEtcd: SnapshotSource = {
  ...common,
  datastore: 'etcd',
  script: shellScript('distributions/k3s/scripts/snapshot-etcd.sh'),
  digestAtEnd: true,
  remedy: (machine) => `Check \`k3s kubectl get --raw /readyz/etcd\` and \`journalctl -u k3s\` on ${machine}.`,
}

export const k3sSqlite: SnapshotSource = {
  ...common,
  datastore: 'sqlite',
  script: shellScript('distributions/k3s/scripts/snapshot-sqlite.sh'),
  digestAtEnd: false,
  remedy: (machine) =>
    `Check that sqlite3 is installed on ${machine} and that K3s is running (\`systemctl status k3s\`).`,
}
