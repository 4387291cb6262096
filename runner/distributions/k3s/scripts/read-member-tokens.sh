# Prints the tokens only if the host has joined this cluster. Parameters: MARK.

if [ "$(cat /var/lib/slipway/cluster 2>/dev/null)" = "$MARK" ] && [ -e /var/lib/slipway/joined ]; then
source ./read-tokens.sh
fi
