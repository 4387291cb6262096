# Prints the admin kubeconfig if the host belongs to this cluster. Parameters: MARK.

if [ "$(cat /var/lib/slipway/cluster 2>/dev/null)" = "$MARK" ]; then cat /etc/rancher/k3s/k3s.yaml 2>/dev/null; fi
exit 0
