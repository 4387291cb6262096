# Records that the restored cluster works and deletes the data that it replaced. Parameters: FENCE, MARK, ID.

set -eu
source ../../../host/scripts/guard.sh
echo "$ID" > /var/lib/slipway/restored
rm -f /var/lib/slipway/restoring
rm -rf /var/lib/slipway/before-restore
