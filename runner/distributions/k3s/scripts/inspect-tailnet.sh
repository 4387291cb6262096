# Prints the host's tailnet state and, once it has joined the cluster, its node address. Read-only. Parameters:
# INTERFACE.

export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
source ../../../host/scripts/tailnet-state.sh
for _ in $(seq 30); do
  said=$(tailnet_state "$INTERFACE")
  # Right after a boot it does not know yet.
  case "$said" in *state=NoState*|*state=Starting*) sleep 1 ;; *) break ;; esac
done
echo "$said"
if [ -e /var/lib/slipway/joined ]; then sed -n 's/^node-ip: /node=/p' /etc/rancher/k3s/config.yaml.d/40-tailnet.yaml 2>/dev/null || true; fi
