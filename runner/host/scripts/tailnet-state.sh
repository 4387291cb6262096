# Defines `tailnet_state INTERFACE`, which is read-only and prints these lines:
#   tailscale=yes|no          whether Tailscale is installed
#   state=                    NeedsLogin, NeedsMachineAuth, Running, Stopped, …; empty if tailscaled does not respond
#   login=ours|theirs|none    whether Slipway or the user logged the host in
#   until=                    the day on which the login expires, if it does
#   address=                  the interface's address
# https://pkg.go.dev/tailscale.com/ipn/ipnstate#Status (BackendState, HaveNodeKey, Self.KeyExpiry)

source ./node-address.sh
tailnet_state() {
  if ! command -v tailscale >/dev/null 2>&1; then echo tailscale=no; return; fi
  echo tailscale=yes
  status=$(tailscale status --json --peers=false 2>/dev/null)
  state=$(echo "$status" | sed -n 's/^[[:space:]]*"BackendState": *"\([A-Za-z]*\)".*/\1/p' | head -n 1)
  echo "state=$state"
  if [ -e /var/lib/slipway/tailnet ]; then echo login=ours
  elif echo "$status" | grep -q '^[[:space:]]*"HaveNodeKey": *true'; then echo login=theirs
  else echo login=none
  fi
  echo "$status" | sed -n 's/^[[:space:]]*"KeyExpiry": *"\([0-9-]*\)T.*/until=\1/p' | head -n 1
  if [ "$state" = Running ]; then echo "address=$(interface_address "$1")"; fi
}
