# Changes the SSH keys and DNS settings of a running VM. Restarts nothing.
# Parameters: MODE (`apply`), FENCE, MARK, SETTINGS (those to change), LOGIN, RUNNER_KEY, KEYS and REMOVED_KEYS (lines of
# `type base64`), CLOUD_INIT_FILE and CLOUD_INIT (path and content), and those of set-dns.sh.
# shellcheck disable=SC2153 # Uppercase variables are parameters.

set -u
export LC_ALL=C PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
source ../../../host/scripts/guard.sh
source ../../../host/scripts/helpers.sh

# New cloud-init settings give the VM a new instance ID. Without this file, it would get new host keys at its next start.
if [ ! -e "$CLOUD_INIT_FILE" ]; then
  text=$CLOUD_INIT
  write_file 0644 "$CLOUD_INIT_FILE"
fi

# has_key TEXT KEYS: true if a line of TEXT authorizes one of the keys, with any options and comment.
has_key() {
  local words key
  words=$(printf '%s\n' "$1" | grep -v '^[[:space:]]*#' | tr '\t\r\n' '   ')
  while read -r _ key; do
    [ -n "$key" ] || continue
    case " $words " in *" $key "*) return 0 ;; esac
  done <<< "$2"
  return 1
}
# set_keys ACCOUNT FILE: only the login user gets new keys.
set_keys() {
  local before line
  before=$(cat "$2") || fail "reading $2"
  text=
  while IFS= read -r line; do
    has_key "$line" "$REMOVED_KEYS" || text=$text$line$nl
  done <<< "$before"
  if [ "$1" = "$LOGIN" ]; then
    while read -r line; do
      if [ -n "$line" ] && ! has_key "$text" "$line"; then text=$text$line$nl; fi
    done <<< "$KEYS"
    has_key "$text" "$RUNNER_KEY" || fail "$2 would lack the runner's key; add it on a line of its own, and have sshd read that file"
  fi
  [ "$text" != "$before$nl" ] || return 0
  report_change "$2"
  # The copy keeps the owner and mode, which sshd checks. It is on disk before it replaces the file.
  rm -f "$2.slipway"
  # shellcheck disable=SC2015 # Fails if any of the commands fails.
  cp -p "$2" "$2.slipway" && printf '%s' "$text" > "$2.slipway" && sync "$2.slipway" && mv "$2.slipway" "$2" || fail "writing $2"
}
case " $SETTINGS " in *' authorizedKeys '*)
  # cloud-init gives root a copy of every key. It only prints a message, unless the image turns `disable_root` off.
  for account in "$LOGIN" root; do
    file=$(getent passwd "$account" | cut -d: -f6)/.ssh/authorized_keys
    if [ "$account" = "$LOGIN" ] || [ -e "$file" ]; then set_keys "$account" "$(readlink -f "$file" || echo "$file")"; fi
  done ;;
esac

source ./set-dns.sh
# The cloud-init settings change next, and they are the record of what the guest has.
sync -f /etc
echo "settled $MODE"
