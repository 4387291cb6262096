# Functions that keep existing data until a restore has succeeded. Nothing is overwritten, and each attempt gets its own
# directory: an attempt that was never marked as finished may still have served the cluster for weeks.
# `begin_restore` records the attempt. It clears `restored` first, so that an interrupted attempt is never mistaken for
# a finished one, which would delete what was set aside.
# `copy_aside PATH…` and `move_aside PATH…` add to `incomplete`, where an interrupted attempt continues.
# `close_aside` gives that directory the next free number.
# Requires `set -e`. Parameters: ID.

begin_restore() {
  echo "$ID" > /var/lib/slipway/restoring
  rm -f /var/lib/slipway/restored
  mkdir -p /var/lib/slipway/before-restore/incomplete
  chmod 0700 /var/lib/slipway/before-restore
  sync
}
put_aside() {
  how=$1
  shift
  for source in "$@"; do
    if [ ! -e "$source" ] && [ ! -L "$source" ]; then continue; fi
    destination=/var/lib/slipway/before-restore/incomplete$source
    while [ -e "$destination" ] || [ -L "$destination" ]; do destination=$destination.again; done
    mkdir -p "$(dirname "$destination")"
    if [ "$how" = move ]; then mv "$source" "$destination"; else cp -a "$source" "$destination"; fi
  done
}
copy_aside() { put_aside copy "$@"; }
move_aside() { put_aside move "$@"; }
close_aside() {
  number=1
  while [ -e "/var/lib/slipway/before-restore/$number" ]; do number=$((number + 1)); done
  mv /var/lib/slipway/before-restore/incomplete "/var/lib/slipway/before-restore/$number"
  sync
}
