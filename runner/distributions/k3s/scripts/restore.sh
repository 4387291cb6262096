# Puts the datastore in place and leaves K3s stopped. K3s decrypts its CAs and keys from the datastore with the token,
# so those of the previous cluster are moved aside with its data. Images and manifests from host preparation stay.
# The marker `restoring` exists from before the first change until K3s is ready; a run that finds it starts over.
# Parameters: FENCE, MARK, OVER, ID, SHA256, DATASTORE, CNI, CONFIG, TOKEN, PASSWORD, RESET_TIMEOUT_S, and NODE_INTERFACE
# and AGENT_TOKEN (both may be empty).
# https://docs.k3s.io/datastore/backup-restore

set -eu
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
if [ "$OVER" = yes ] && [ -e /var/lib/slipway/fence ] && [ "$(cat /var/lib/slipway/fence)" -gt "$FENCE" ]; then FENCE=$(cat /var/lib/slipway/fence); fi
source ./guard.sh
source ../../../host/scripts/node-address.sh
source ../../../backup/scripts/set-aside.sh
ROLE=server
server=/var/lib/rancher/k3s/server
if [ "$OVER" != yes ] && [ "$(cat /var/lib/slipway/restored 2>/dev/null || true)" = "$ID" ]; then
  rm -f /var/lib/slipway/restore.db
  echo restart=no
  exit 0
fi
if [ "$(sha256sum /var/lib/slipway/restore.db | cut -d' ' -f1)" != "$SHA256" ]; then fail "the uploaded snapshot does not match its checksum"; fi
if [ -e $server/token ] || [ -e $server/db/etcd ] || [ -e $server/db/state.db ] || [ -e /var/lib/slipway/joined ] || [ -e /var/lib/slipway/restoring ]; then
  if [ ! -e /var/lib/slipway/restoring ] && [ "$OVER" != yes ]; then exit "$EXIT_RESTORE_OCCUPIED"; fi
  begin_restore
  # Disabled until the new datastore is in place: after a reboot K3s would create an empty cluster.
  systemctl disable --now k3s.service
  copy_aside /etc/rancher/k3s /etc/rancher/node
  move_aside $server/db/etcd $server/db/state.db $server/db/state.db-wal $server/db/state.db-shm \
    $server/tls $server/cred $server/agent-token $server/token
  close_aside
  rm -f $server/db/reset-flag /etc/rancher/k3s/k3s.yaml /var/lib/slipway/joined
fi
source ./claim-host.sh
echo "$ID" > /var/lib/slipway/restoring
umask 077
mkdir -p /etc/rancher/k3s/config.yaml.d /etc/rancher/node $server/db /run/slipway
printf '%s\n' "$TOKEN" > /etc/rancher/k3s/token
# The restored agents and datastore expect the agent token of the backup, or none.
rm -f /etc/rancher/k3s/config.yaml.d/55-agent-token.yaml /etc/rancher/k3s/agent-token
if [ -n "$AGENT_TOKEN" ]; then
  printf '%s\n' "$AGENT_TOKEN" > /etc/rancher/k3s/agent-token
  echo "agent-token-file: /etc/rancher/k3s/agent-token" > /etc/rancher/k3s/config.yaml.d/55-agent-token.yaml
fi
printf '%s\n' "$CONFIG" > /etc/rancher/k3s/config.yaml.d/50-slipway.yaml
if [ -n "$NODE_INTERFACE" ]; then
  node_address_settings "$NODE_INTERFACE" > /etc/rancher/k3s/config.yaml.d/40-tailnet.yaml || fail "$NODE_INTERFACE has no address"
fi
printf '%s\n' "$PASSWORD" > /etc/rancher/node/password
if [ "$DATASTORE" = etcd ]; then
  log=/run/slipway/restore.log
  # K3s checks for --token or K3S_TOKEN here and ignores token-file. The variable keeps the token out of argv.
  if ! K3S_TOKEN=$TOKEN timeout "$RESET_TIMEOUT_S" k3s server --cluster-reset --cluster-reset-restore-path=/var/lib/slipway/restore.db > $log 2>&1; then
    grep -iE 'level=(fatal|error)' $log | tail -n 3 >&2 || true
    fail "K3s could not restore the snapshot"
  fi
  rm -f /var/lib/slipway/restore.db
else
  mv /var/lib/slipway/restore.db $server/db/state.db
fi
echo restart=yes
