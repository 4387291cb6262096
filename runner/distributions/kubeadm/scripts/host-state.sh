# Prints the host's ownership marker and which kubeadm files exist. Read-only.

mark=$(cat /var/lib/slipway/cluster 2>/dev/null || true)
echo "mark=$mark"
[ -e /etc/kubernetes/kubelet.conf ] && echo kubelet=yes || echo kubelet=no
[ -e /etc/kubernetes/admin.conf ] && echo admin=yes || echo admin=no
[ -e /etc/kubernetes/manifests/kube-apiserver.yaml ] && echo apiserver=yes || echo apiserver=no
[ -e /var/lib/slipway/joined ] && echo joined=yes || echo joined=no
if [ -e /etc/kubernetes/admin.conf ] && kubectl --kubeconfig /etc/kubernetes/admin.conf get --raw /readyz >/dev/null 2>&1; then echo ready=yes; else echo ready=no; fi
