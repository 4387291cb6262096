# Starts every script that changes a host. Exits if the host has seen a higher fence, carries another cluster's marker,
# or holds state from a newer release, and if it cannot read them. The format numbers below must agree with
# FORMAT_VERSIONS.host.
# Parameters: FENCE, MARK. Sets: owner.

umask 022
state_format=
if [ -e /var/lib/slipway/format ]; then
  read -r state_format < /var/lib/slipway/format || true
  case "$state_format" in 1) ;; *) echo "$state_format" >&2; exit "$EXIT_UNKNOWN_FORMAT" ;; esac
fi
mkdir -p /var/lib/slipway
seen=
if [ -e /var/lib/slipway/fence ]; then seen=$(cat /var/lib/slipway/fence) || exit 1; fi
seen=${seen:-0}
if [ "$FENCE" -lt "$seen" ]; then echo "fence $FENCE is older than $seen" >&2; exit "$EXIT_FENCED"; fi
if [ "$FENCE" -gt "$seen" ]; then echo "$FENCE" > /var/lib/slipway/fence.new && mv /var/lib/slipway/fence.new /var/lib/slipway/fence; fi
owner=
if [ -e /var/lib/slipway/cluster ]; then owner=$(cat /var/lib/slipway/cluster) || exit 1; fi
if [ -n "$owner" ] && [ "$owner" != "$MARK" ]; then echo "$owner" >&2; exit "$EXIT_NOT_OWNED"; fi
if [ "$state_format" != 1 ]; then echo 1 > /var/lib/slipway/format.new && sync /var/lib/slipway/format.new && mv /var/lib/slipway/format.new /var/lib/slipway/format; fi
