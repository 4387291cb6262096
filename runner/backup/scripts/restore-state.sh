# Prints the RestoreState of a host, whichever distribution it has. Read-only. Parameters: ID.

any_exists() { for file in "$@"; do if [ -e "$file" ]; then return 0; fi; done; return 1; }
k3s=/var/lib/rancher/k3s/server
if [ "$(cat /var/lib/slipway/restoring 2>/dev/null)" = "$ID" ]; then echo begun
elif [ -e /var/lib/slipway/restoring ]; then echo begun-other
elif any_exists /etc/kubernetes/admin.conf $k3s/token && [ "$(cat /var/lib/slipway/restored 2>/dev/null)" = "$ID" ]; then echo 'done'
elif any_exists /etc/kubernetes/admin.conf /var/lib/etcd/member $k3s/token $k3s/db/etcd $k3s/db/state.db /var/lib/slipway/joined; then echo occupied
else echo free
fi
