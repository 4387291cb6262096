# Starts every script that changes K3s. Runs the host guard, checks that K3s is installed and is Slipway's, and takes
# the K3s lock, which descriptor 9 holds until the script ends. Defines `fail`. Parameters: FENCE, MARK.

source ../../../host/scripts/guard.sh
source ../../../host/scripts/foreign-k3s.sh
fail() { echo "error: $1" >&2; exit 1; }
if foreign_k3s; then exit "$EXIT_NOT_OWNED"; fi
[ -x /usr/local/bin/k3s ] || fail "/usr/local/bin/k3s is missing; the host is not prepared"
exec 9> /var/lib/slipway/k3s.lock
flock -w 600 9 || fail "K3s is still starting on this host"
