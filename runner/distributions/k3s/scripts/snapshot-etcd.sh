# Takes an etcd snapshot. K3s has no etcdctl, so the server saves one among its own. It is then moved out, so that it
# does not count towards K3s's retention. Parameters: MARK, ID.
# https://docs.k3s.io/cli/etcd-snapshot

source ../../../backup/scripts/begin-snapshot.sh
remove_stale /var/lib/rancher/k3s/server/db/slipway-* /var/lib/rancher/k3s/server/db/snapshots/slipway-*
file=/var/lib/rancher/k3s/server/db/slipway-$ID.db
revision=$(k3s kubectl get --raw '/api/v1/namespaces?limit=1' | sed -n 's/^[^[]*"resourceVersion":"\([0-9]*\)".*/\1/p')
k3s etcd-snapshot save --name "slipway-$ID" >/dev/null
saved=
for found in /var/lib/rancher/k3s/server/db/snapshots/slipway-"$ID"-*; do
  if [ -f "$found" ]; then saved=$found; fi
done
if [ -z "$saved" ]; then echo "error: K3s reported a saved snapshot, but there is none in /var/lib/rancher/k3s/server/db/snapshots" >&2; exit 1; fi
ln "$saved" "$file"
k3s etcd-snapshot delete "$(basename "$saved")" >/dev/null 2>&1 || true
rm -f "$saved"
echo "revision=$revision"
source ../../../backup/scripts/describe-snapshot.sh
source ./print-node-files.sh
