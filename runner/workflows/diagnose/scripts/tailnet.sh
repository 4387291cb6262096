# Prints the host's Tailscale state. Read-only. Parameters: TAILNET (the Tailscale interface).

source ../../../host/scripts/tailnet-state.sh
tailnet_state "$TAILNET"
echo inspected
