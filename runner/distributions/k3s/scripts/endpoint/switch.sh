# Sets `server`. An agent's load balancer discards its cached list of servers when it starts with another one, so the
# endpoint must respond first (updateConfig in k3s/pkg/agent/loadbalancer/config.go).
# Parameters: FENCE, MARK, SERVER, KUBECTL (the command, with the kubelet's kubeconfig), RESTART (`yes` on an agent).

set -u
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
source ../guard.sh
source ../restart.sh
source ./server.sh
unit=k3s-agent.service
# shellcheck disable=SC2086 # The command has arguments.
response=$(timeout 30 $KUBECTL --server "$SERVER" --request-timeout 10s get --raw /readyz 2>&1) || fail "$SERVER does not respond: $response"
if [ "$RESTART" = yes ]; then touch "$k3s_restart_pending" || fail "writing $k3s_restart_pending"; fi
staged=$k3s_membership.slipway
# shellcheck disable=SC2015 # A failure of any command is fatal.
( umask 077; sed "s|^server: .*|server: $SERVER|" "$k3s_membership" > "$staged" ) && sync "$staged" && mv "$staged" "$k3s_membership" || fail "writing $k3s_membership"
if [ -e "$k3s_restart_pending" ]; then
  restart_k3s
  rm -f "$k3s_restart_pending"
fi
