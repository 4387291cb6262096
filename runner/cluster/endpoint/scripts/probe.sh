# Prints what the endpoint's host resolves to on this node, and whether the node's credentials reach the API there.
# Read-only. Parameters: KUBECTL (the command, with the kubelet's kubeconfig), HOST, SERVER.

export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
getent ahosts "$HOST" | while read -r address _; do echo "address=$address"; done
# shellcheck disable=SC2086 # The command has arguments.
if response=$(timeout 30 $KUBECTL --server "$SERVER" --request-timeout 5s get --raw /readyz 2>&1); then
  echo responds=yes
else
  echo "error=$(printf '%s\n' "$response" | tail -n 1)"
fi
echo inspected
