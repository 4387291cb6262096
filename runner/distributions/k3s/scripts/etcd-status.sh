# Prints a server's etcd health and the servers that it knows. Read-only. K3s embeds etcd and has no etcdctl, so this
# queries the local API server, which reads from the local member: /readyz/etcd succeeds only with quorum.

export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
echo "etcd=$(k3s kubectl get --raw /readyz/etcd 2>/dev/null | head -c 20)"
echo "nodes=$(k3s kubectl get nodes -l node-role.kubernetes.io/control-plane=true -o json 2>/dev/null | tr -d '\n')"
