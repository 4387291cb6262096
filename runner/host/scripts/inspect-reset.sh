# Prints whether the host still has Slipway's state, and which cluster owns it. Read-only.

[ -e /var/lib/slipway ] && echo ours=yes || echo ours=no
source ./owner/inspect-owner.sh
