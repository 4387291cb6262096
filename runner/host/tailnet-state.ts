import { NODE_ADDRESS } from './node-address.ts'

/** Succeeds on Tailscale's status of a machine that has a login, be it one that has ended or waits for approval. */
export const HAS_LOGIN = `grep -q '^[[:space:]]*"HaveNodeKey": *true'`

/**
 * A shell function that says how a machine stands to its tailnet, in lines: `tailscale=yes|no`; `state=`, Tailscale's word
 * (`NeedsLogin`, `NeedsMachineAuth`, `Running`, `Stopped` …; empty when its service does not answer); `login=ours|theirs|none`,
 * who logged it in; `until=`, the day on which the login ends, if it does; `address=`, what it has by the interface. Changes
 * nothing.
 * @see https://pkg.go.dev/tailscale.com/ipn/ipnstate#Status (BackendState, HaveNodeKey, Self.KeyExpiry)
 */
export const TAILNET_STATE = `
${NODE_ADDRESS}
tailnet_state() {
  if ! command -v tailscale >/dev/null 2>&1; then echo tailscale=no; return; fi
  echo tailscale=yes
  status=$(tailscale status --json --peers=false 2>/dev/null)
  state=$(echo "$status" | sed -n 's/^[[:space:]]*"BackendState": *"\\([A-Za-z]*\\)".*/\\1/p' | head -n 1)
  echo "state=$state"
  if [ -e /var/lib/slipway/tailnet ]; then echo login=ours
  elif echo "$status" | ${HAS_LOGIN}; then echo login=theirs
  else echo login=none
  fi
  echo "$status" | sed -n 's/^[[:space:]]*"KeyExpiry": *"\\([0-9-]*\\)T.*/until=\\1/p' | head -n 1
  if [ "$state" = Running ]; then echo "address=$(interface_address "$1")"; fi
}
`

/**
 * Ends the login that Slipway made, and no other; not on the way by which it is logged in itself. A control server that
 * is not reached keeps the machine in its list. Expects DIALED, the address by which the machine is reached.
 */
export const LEAVE_TAILNET = `
  if [ -e /var/lib/slipway/tailnet ]; then
    if [ "$(tailscale ip -4 2>/dev/null | head -n 1)" != "$DIALED" ]; then timeout 60 tailscale logout >/dev/null 2>&1 || true; fi
    rm -f /var/lib/slipway/tailnet
  fi
`
