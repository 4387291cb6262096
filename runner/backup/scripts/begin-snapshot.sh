# Starts every snapshot script, and exits unless the host belongs to this cluster. Defines `remove_stale FILE…`, which
# deletes snapshots older than an hour that a lost connection left behind. Parameters: MARK.

set -eu
umask 077
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
owner=$(cat /var/lib/slipway/cluster 2>/dev/null || true)
if [ "$owner" != "$MARK" ]; then echo "$owner" >&2; exit "$EXIT_NOT_OWNED"; fi
remove_stale() {
  now=$(date +%s)
  for old in "$@"; do
    [ ! -f "$old" ] || [ $((now - $(stat -c %Y "$old"))) -lt 3600 ] || rm -f "$old"
  done
}
