# Shuts the host down, unless it lacks this cluster's marker. It takes no fence: maintenance goes before any run.
# Parameters: MARK.

export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
owner=$(cat /var/lib/slipway/cluster 2>/dev/null || true)
if [ "$owner" != "$MARK" ]; then exit "$EXIT_NOT_OWNED"; fi
systemctl poweroff
