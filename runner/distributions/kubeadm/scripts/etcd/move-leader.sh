# Run on the etcd leader: makes another member the leader. Parameters: FENCE, MARK, MEMBER (hexadecimal ID).

set -u
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
source ../../../../host/scripts/guard.sh
if [ "$owner" != "$MARK" ]; then echo "${owner:-none}" >&2; exit "$EXIT_NOT_OWNED"; fi
source ./etcdctl.sh
ctl move-leader "$MEMBER"
