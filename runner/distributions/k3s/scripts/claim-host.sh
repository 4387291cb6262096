# Marks the host as this cluster's. K3s's built-in Flannel has its own configuration directory; any other CNI uses
# /etc/cni/net.d. Parameters: MARK, CNI. Requires `owner` and `fail`.
# shellcheck disable=SC2154 # guard.sh sets `owner`.

if [ -z "$owner" ] && [ "$CNI" != flannel ]; then
  source ../../../host/scripts/move-cni-aside.sh
fi
printf '%s\n' "$MARK" > /var/lib/slipway/cluster || fail "writing /var/lib/slipway/cluster"
