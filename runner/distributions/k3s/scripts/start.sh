# Configures the machine's membership and starts K3s. K3s resumes an interrupted start on its own, so nothing is ever
# reset; the marker `joined` records that it came up. Only root can read the token files.
# All servers must agree on the agent token, so it is not part of the host recipe: a server that restarts with a
# different one locks agents out, and its cred/passwd no longer matches the datastore (rancher/rke2#5785).
# Parameters: FENCE, MARK, ROLE (`server` or `agent`), CNI, CONFIG, TOKEN, AGENT_TOKEN and NODE_INTERFACE (both may
# be empty), RESTART (`yes` to restart although nothing changed), RESTORING (`yes` during a restore, whose marker then
# stays), KUBE_VIP (its image, or empty on an agent and without kube-vip), FIRST (`yes` if CONFIG creates the cluster).

set -u
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
source ./guard.sh
source ../../../host/scripts/node-address.sh
source ./restart.sh
source ./kube-vip.sh
source ./claim-host.sh
[ "$RESTORING" = yes ] || rm -f /var/lib/slipway/restoring || fail "removing /var/lib/slipway/restoring"
if [ "$ROLE" = server ]; then unit=k3s.service; else unit=k3s-agent.service; fi
# The Node can appear long before the join completes. This marker tells the planner that it is incomplete.
[ -e /var/lib/slipway/joined ] || date -u +%FT%TZ > /var/lib/slipway/making || fail "writing /var/lib/slipway/making"
changed=$RESTART
# write_file PATH TEXT: writes atomically, readable only by root.
write_file() {
  if [ "$(cat "$1" 2>/dev/null)" = "$2" ]; then return; fi
  # shellcheck disable=SC2015 # A failure of either command is fatal.
  ( umask 077; mkdir -p "$(dirname "$1")" && printf '%s\n' "$2" > "$1.slipway" ) && mv "$1.slipway" "$1" || fail "writing $1"
  changed=yes
}
# Write the agent token first: a server with only the server token looks like a cluster without an agent token.
if [ -n "$AGENT_TOKEN" ]; then
  write_file /etc/rancher/k3s/agent-token "$AGENT_TOKEN"
  write_file /etc/rancher/k3s/config.yaml.d/55-agent-token.yaml "agent-token-file: /etc/rancher/k3s/agent-token"
else
  rm -f /etc/rancher/k3s/config.yaml.d/55-agent-token.yaml /etc/rancher/k3s/agent-token
fi
# A server that joined keeps its settings when it becomes the first of the spec. They would only restart it, and with
# `cluster-init` it would start an empty cluster if it lost its etcd data.
membership=/etc/rancher/k3s/config.yaml.d/50-slipway.yaml
if [ "$FIRST" = no ] || [ ! -e /var/lib/slipway/joined ] || ! grep -q '^server: ' "$membership"; then
  write_file /etc/rancher/k3s/token "$TOKEN"
  write_file "$membership" "$CONFIG"
fi
if [ -n "$NODE_INTERFACE" ]; then
  found=$(node_address_settings "$NODE_INTERFACE") && [ -n "$found" ] || fail "$NODE_INTERFACE has no address"
  write_file /etc/rancher/k3s/config.yaml.d/40-tailnet.yaml "$found"
fi
[ -e /usr/local/bin/kubectl ] || [ -e /usr/bin/kubectl ] || ln -s k3s /usr/local/bin/kubectl
# Left by a removal that was started and then abandoned.
rm -f /run/systemd/system/k3s.service.d/slipway-leaves.conf
systemctl daemon-reload
systemctl enable "$unit" >/dev/null 2>&1 || fail "enabling $unit"
if [ "$changed" = yes ] || [ "$(systemctl is-active "$unit" 2>/dev/null)" != active ]; then
  restart_k3s
fi
is_up() {
  if [ "$ROLE" = server ]; then k3s kubectl get --raw /readyz >/dev/null 2>&1; else [ -e /var/lib/rancher/k3s/agent/client-kubelet.crt ]; fi
}
await_k3s
# Without kube-vip, the first server is unreachable at the endpoint, and a later one cannot take the address over.
if [ -n "$KUBE_VIP" ]; then await_kube_vip "$KUBE_VIP"; fi
date -u +%FT%TZ > /var/lib/slipway/joined || fail "writing /var/lib/slipway/joined"
rm -f /var/lib/slipway/making
if [ "$ROLE" = server ]; then echo slipway-admin-conf-begin; cat /etc/rancher/k3s/k3s.yaml; fi
