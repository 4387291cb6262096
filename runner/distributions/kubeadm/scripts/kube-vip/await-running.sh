# Waits until kube-vip runs on this host and stays up. Read-only.

set -eu
source ./functions.sh
await_new_vip '' || { echo "error: kube-vip is not running" >&2; exit 1; }
