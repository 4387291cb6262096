# Logs Tailscale in. The key exists on the machine only during the login, in a tmpfs file that only root can read. The
# marker `tailnet` records that the login is Slipway's: a reset logs out again, and an expired login is renewed even
# after keys were rejected.
# Parameters: FENCE, MARK, INTERFACE, AUTH_KEY, LOGIN_TIMEOUT_S, LOGIN_SERVER (may be empty), UP_FLAGS and SET_FLAGS
# (one flag per line).
# https://tailscale.com/kb/1241/tailscale-up

set -u
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
source ../../../../host/scripts/guard.sh
source ../../../../host/scripts/tailnet-state.sh
fail() { echo "error: $1" >&2; exit 1; }
key=/run/slipway/tailnet-key
trap 'rm -f /run/slipway/tailnet-key' EXIT
( umask 077; mkdir -p /run/slipway && printf '%s' "$AUTH_KEY" > "$key" ) || fail "writing $key"
date -u +%FT%TZ > /var/lib/slipway/tailnet || fail "writing /var/lib/slipway/tailnet"
set -- --auth-key="file:$key" --timeout="$LOGIN_TIMEOUT_S"s
if [ -n "$LOGIN_SERVER" ]; then set -- "$@" --login-server="$LOGIN_SERVER"; fi
while IFS= read -r flag; do
  if [ -n "$flag" ]; then set -- "$@" "$flag"; fi
done <<< "$UP_FLAGS"
login=ok
tailscale up "$@" </dev/null >&2 || login=failed
# Even a failed login resets the settings.
restore=ok
if [ -n "$SET_FLAGS" ]; then
  mapfile -t flags <<< "$SET_FLAGS"
  tailscale set "${flags[@]}" </dev/null >/dev/null || restore=failed
fi
if [ "$login" = failed ]; then
  tailscale status --json --peers=false 2>/dev/null | grep -q '^[[:space:]]*"HaveNodeKey": *true' || rm -f /var/lib/slipway/tailnet
  exit 1
fi
rm -f "$key"
if [ "$restore" = failed ]; then fail "logged in, but could not restore the settings: tailscale set ${flags[*]}"; fi
for _ in $(seq 30); do
  if [ -n "$(interface_address "$INTERFACE")" ]; then break; fi
  sleep 1
done
