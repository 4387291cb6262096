# Prints the host's tailnet state and, once it has joined the cluster, its node address. Read-only. Parameters:
# INTERFACE.

export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
source ../../../../host/scripts/tailnet-state.sh
for _ in $(seq 30); do
  report=$(tailnet_state "$INTERFACE")
  # Tailscale has no state yet just after a boot.
  case "$report" in *state=NoState*|*state=Starting*) sleep 1 ;; *) break ;; esac
done
echo "$report"
if [ -e /var/lib/slipway/joined ]; then sed -n 's/^node-ip: /node=/p' /etc/rancher/k3s/config.yaml.d/40-tailnet.yaml 2>/dev/null || true; fi
