# Points a node's kubeconfigs at the endpoint, and restarts the kubelet if its own changed. Pods keep running. kube-vip
# takes only the credentials from admin.conf, so it needs no restart. Parameters: FENCE, MARK, SERVER, OWN_SERVER.

set -eu
source ../../../../host/scripts/guard.sh
if [ "$owner" != "$MARK" ]; then echo "${owner:-none}" >&2; exit "$EXIT_NOT_OWNED"; fi
exec 9> /var/lib/slipway/kubeadm.lock
flock -w 240 9 || { echo "error: kubeadm is still running on this host" >&2; exit 1; }
source ./outdated.sh
new=/etc/kubernetes/.slipway-kubeconfig
for name in $outdated; do
  if [ "$name" = kubelet ]; then touch "$restart_marker"; fi
  ( umask 077; sed "s#^\( *server:\).*#\1 $SERVER#" "/etc/kubernetes/$name.conf" > "$new" )
  sync "$new"
  mv "$new" "/etc/kubernetes/$name.conf"
done
if [ -e "$restart_marker" ]; then
  systemctl restart kubelet
  rm -f "$restart_marker"
  echo restarted=yes
fi
