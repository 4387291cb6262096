# Prints the node's certificates, the state of its unit and whether a kube-vip restart is pending. Read-only.
# Parameters: ROLE (`server` or `agent`).

if [ "$ROLE" = server ]; then unit=k3s.service; else unit=k3s-agent.service; fi
echo "unit=$(systemctl is-active "$unit" 2>/dev/null)"
if [ -e /var/lib/slipway/kube-vip-kubeconfig ]; then echo kube-vip=pending; fi
source ../../../facts/scripts/certificates.sh
exit 0
