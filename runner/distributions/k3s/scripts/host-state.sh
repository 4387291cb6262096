# Prints the host's ownership marker and the state of K3s. Read-only. Parameters: NODE_INTERFACE (may be empty).

export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
owner=$(cat /var/lib/slipway/cluster 2>/dev/null || true)
source ../../../host/scripts/foreign-k3s.sh
if foreign_k3s; then exit "$EXIT_NOT_OWNED"; fi
echo "mark=$owner"
[ -e /var/lib/slipway/joined ] && echo joined=yes || echo joined=no
if [ -e /etc/rancher/k3s/k3s.yaml ] && k3s kubectl get --raw /readyz >/dev/null 2>&1; then echo ready=yes; else echo ready=no; fi
source ../../../host/scripts/node-address.sh
if [ -n "$NODE_INTERFACE" ]; then echo "address=$(interface_address "$NODE_INTERFACE")"; fi
