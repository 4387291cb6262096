# Defines `k3s_server`, which prints the endpoint that this node registers through: nothing on the server that created
# the cluster, and `unknown` if the setting cannot be read or K3s has yet to restart with it.

k3s_membership=/etc/rancher/k3s/config.yaml.d/50-slipway.yaml
# In /run, because a reboot restarts K3s too.
k3s_restart_pending=/run/slipway-k3s-server
k3s_server() {
  [ -e "$k3s_membership" ] || return 0
  if [ -e "$k3s_restart_pending" ] || ! sed -n 's|^server: https://||p' "$k3s_membership"; then echo unknown; fi
}
