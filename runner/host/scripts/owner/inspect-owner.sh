# Prints the host's ownership marker and the cluster CA that it trusts. Read-only.

echo "mark=$(cat /var/lib/slipway/cluster 2>/dev/null)"
source ./trusted-ca.sh
exit 0
