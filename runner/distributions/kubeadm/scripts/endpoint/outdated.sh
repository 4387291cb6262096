# Sets `outdated` to the names of the kubeconfigs that have another server than SERVER. A control plane's kubelet may use
# its own API server, as its controller manager and scheduler always do. `restart_marker` exists from before kubelet.conf
# changes until the kubelet has restarted. Parameters: SERVER, OWN_SERVER (empty on a worker).
# shellcheck disable=SC2034 # The scripts that include this one read the variables.

restart_marker=/var/lib/slipway/switching-endpoint
outdated=
for name in admin super-admin kubelet; do
  if [ ! -e "/etc/kubernetes/$name.conf" ]; then continue; fi
  current=$(sed -n 's/^ *server: *//p' "/etc/kubernetes/$name.conf") || exit 1
  if [ "$current" != "$SERVER" ] && [ "$name $current" != "kubelet $OWN_SERVER" ]; then outdated="$outdated $name"; fi
done
