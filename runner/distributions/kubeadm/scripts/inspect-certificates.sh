# Prints the node's certificates and whether a renewal was interrupted. Read-only.

[ -e /var/lib/slipway/renewing ] && echo renewing=yes || echo renewing=no
source ../../../facts/scripts/certificates.sh
exit 0
