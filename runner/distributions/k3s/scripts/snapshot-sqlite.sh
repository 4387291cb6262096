# Copies the SQLite datastore in one transaction while K3s keeps writing. Copying the file and its write-ahead log
# separately could give an inconsistent pair. Parameters: MARK, ID.
# https://www.sqlite.org/lang_vacuum.html#vacuuminto

source ../../../backup/scripts/begin-snapshot.sh
remove_stale /var/lib/rancher/k3s/server/db/slipway-*
file=/var/lib/rancher/k3s/server/db/slipway-$ID.db
sqlite3 -cmd '.timeout 20000' /var/lib/rancher/k3s/server/db/state.db "VACUUM INTO '$file'"
checked=$(sqlite3 "$file" 'PRAGMA integrity_check')
if [ "$checked" != ok ]; then echo "error: the copy of /var/lib/rancher/k3s/server/db/state.db failed its integrity check" >&2; exit 1; fi
echo "revision=$(sqlite3 "$file" 'SELECT MAX(id) FROM kine')"
source ../../../backup/scripts/describe-snapshot.sh
source ./print-node-files.sh
