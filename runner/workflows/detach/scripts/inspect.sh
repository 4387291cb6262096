# Prints what `slipway detach` must know about a host. Read-only.

export LC_ALL=C PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
echo "mark=$(cat /var/lib/slipway/cluster 2>/dev/null)"
echo "fence=$(cat /var/lib/slipway/fence 2>/dev/null)"
if [ -e /var/lib/slipway/making ] && [ ! -e /var/lib/slipway/joined ]; then echo "unfinished=a join"; fi
if [ -s /var/lib/slipway/upgrading ]; then echo "unfinished=an upgrade"; fi
if [ -e /var/lib/slipway/restoring ]; then echo "unfinished=a restore"; fi
source ../../../host/scripts/owner/trusted-ca.sh
source ../../../facts/scripts/certificates.sh
echo inspected
