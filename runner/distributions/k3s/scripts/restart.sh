# Defines `restart_k3s`, which restarts `unit`, and `await_k3s`, which waits until `is_up` succeeds. On failure, both
# exit with the errors that K3s logged. An agent gets ten minutes, enough to import air-gap images on a slow disk.
# Requires `fail`, `is_up` and `unit`.
# shellcheck disable=SC2154 # The including script sets `unit`.

print_k3s_errors() {
  journalctl -u "$unit" -n 40 --no-pager -o cat 2>/dev/null | grep -iE 'level=(fatal|error)' | tail -n 3 >&2
}
restart_unit() {
  # The unit has no start timeout, and an agent that is refused by its server retries forever.
  if [ "$unit" = k3s-agent.service ]; then timeout 600 systemctl restart "$unit"; else systemctl restart "$unit"; fi
}
restart_k3s() {
  if ! restart_unit; then
    print_k3s_errors
    fail "starting $unit: see journalctl -u $unit"
  fi
}
await_k3s() {
  for _ in $(seq 48); do
    if is_up; then return; fi
    sleep 5
  done
  print_k3s_errors
  fail "$unit is running but did not connect to its cluster: see journalctl -u $unit"
}
