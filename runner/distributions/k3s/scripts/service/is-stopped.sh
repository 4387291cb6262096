# Defines `is_k3s_server_stopped`. A server that is being restored or removed was stopped on purpose, so it does not
# count. Nor does one that keeps crashing, which systemd reports as `activating`.

is_k3s_server_stopped() {
  [ -e /etc/rancher/k3s/k3s.yaml ] && [ -e /var/lib/slipway/joined ] || return 1
  if [ -e /var/lib/slipway/restoring ] || [ -e /run/systemd/system/k3s.service.d/slipway-leaves.conf ]; then return 1; fi
  k3s_state=$(systemctl is-active k3s.service 2>/dev/null || true)
  [ "$k3s_state" = inactive ] || [ "$k3s_state" = failed ]
}
