import { DESCRIBE, filesOf, ownHostOnly, type SnapshotSource } from '../../backup/snapshot-source.ts'

const SERVER = '/var/lib/rancher/k3s/server'
const FOLDER = `${SERVER}/db`

/**
 * The token, without which no snapshot can be read; the password with which the node comes back under its name; and the
 * authorities, which are in the datastore too, for people.
 */
const FILES = `
echo "kubernetes=$(k3s --version | sed -n '1s/^k3s version \\([^ ]*\\).*/\\1/p')"
${filesOf(`find /etc/rancher/k3s /etc/rancher/node ${SERVER}/token ${SERVER}/cred ${SERVER}/tls -type f -size -200k -not -path '*/temporary-certs/*' 2>/dev/null`)}
`

const common = {
  distribution: 'k3s',
  folder: FOLDER,
  needs: '/etc/rancher/k3s/token',
  incompleteRemedy: (machine: string) =>
    `Check that K3s responds on ${machine} (\`k3s kubectl get nodes\`) and that /etc/rancher/k3s/token exists.`,
} as const

/**
 * K3s has no etcdctl: the server itself saves a snapshot among its own, which is taken from there, so that K3s keeps as
 * many of its own as before.
 * @see https://docs.k3s.io/cli/etcd-snapshot
 */
export const k3sEtcd: SnapshotSource = {
  ...common,
  datastore: 'etcd',
  take: `
${ownHostOnly(FOLDER, `${FOLDER}/snapshots`)}
file=${FOLDER}/slipway-$ID.db
revision=$(k3s kubectl get --raw '/api/v1/namespaces?limit=1' | sed -n 's/^[^[]*"resourceVersion":"\\([0-9]*\\)".*/\\1/p')
k3s etcd-snapshot save --name "slipway-$ID" >/dev/null
saved=
for found in ${FOLDER}/snapshots/slipway-$ID-*; do
  if [ -f "$found" ]; then saved=$found; fi
done
if [ -z "$saved" ]; then echo "error: K3s says that it saved a snapshot, and there is none in ${FOLDER}/snapshots" >&2; exit 1; fi
ln "$saved" "$file"
k3s etcd-snapshot delete "$(basename "$saved")" >/dev/null 2>&1 || true
rm -f "$saved"
echo "revision=$revision"
${DESCRIBE}
${FILES}
`,
  digestAtEnd: true,
  remedy: (machine) => `See on ${machine}: k3s kubectl get --raw /readyz/etcd, and journalctl -u k3s.`,
}

/**
 * A copy inside one transaction, while K3s goes on writing. Copying the file and its log beside it could tear them apart.
 * @see https://www.sqlite.org/lang_vacuum.html#vacuuminto
 */
export const k3sSqlite: SnapshotSource = {
  ...common,
  datastore: 'sqlite',
  take: `
${ownHostOnly(FOLDER)}
file=${FOLDER}/slipway-$ID.db
sqlite3 -cmd '.timeout 20000' ${FOLDER}/state.db "VACUUM INTO '$file'"
checked=$(sqlite3 "$file" 'PRAGMA integrity_check')
if [ "$checked" != ok ]; then echo "error: the copy of ${FOLDER}/state.db is not sound" >&2; exit 1; fi
echo "revision=$(sqlite3 "$file" 'SELECT MAX(id) FROM kine')"
${DESCRIBE}
${FILES}
`,
  digestAtEnd: false,
  remedy: (machine) => `See on ${machine} that sqlite3 is installed and that K3s runs: systemctl status k3s.`,
}
