/** Looks, five seconds apart, until the API or the kubelet of a started K3s is there. */
const LOOKS = 48
/** Enough to import the air-gap images on a slow disk. */
const AGENT_START_TIMEOUT_S = 10 * 60

/**
 * Shell functions: `restart_k3s` starts the unit anew, `await_k3s` waits until `there` succeeds. Both end the script with what
 * K3s says of its failure. Expects `fail`, `there` and `unit`.
 */
export const RESTART_K3S = `
k3s_complains() {
  journalctl -u "$unit" -n 40 --no-pager -o cat 2>/dev/null | grep -iE 'level=(fatal|error)' | tail -n 3 >&2
}
restart_unit() {
  # The unit has no start timeout, and an agent that is refused by its server retries forever.
  if [ "$unit" = k3s-agent.service ]; then timeout ${AGENT_START_TIMEOUT_S} systemctl restart "$unit"; else systemctl restart "$unit"; fi
}
restart_k3s() {
  if ! restart_unit; then
    k3s_complains
    fail "starting $unit: see journalctl -u $unit"
  fi
}
await_k3s() {
  for look in $(seq ${LOOKS}); do
    if there; then return; fi
    sleep 5
  done
  k3s_complains
  fail "$unit runs, but it did not get into its cluster: see journalctl -u $unit"
}
`
