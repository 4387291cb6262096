# Prints the API server's certificate on disk, and whether the running server presents one for HOST. Read-only.
# Parameters: OWN_SERVER, HOST.

export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
certificate=$(base64 /etc/kubernetes/pki/apiserver.crt) || exit 1
echo "certificate=$(printf '%s' "$certificate" | tr -d '\n')"
if kubectl --kubeconfig /etc/kubernetes/admin.conf --server "$OWN_SERVER" --tls-server-name "$HOST" --request-timeout 5s \
  get --raw /readyz >/dev/null 2>&1; then echo served=yes; fi
echo inspected
