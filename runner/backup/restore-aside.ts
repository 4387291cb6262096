/** Where a restore keeps the data that it replaces: one numbered directory per attempt, with the original paths below it. */
export const ASIDE = '/var/lib/slipway/before-restore'

/** The remedy for a restore that failed on the host. */
export const RESTORE_REMEDY = `Fix the cause, then run the same command again. Control plane data that was on the machine is kept in ${ASIDE} until a restore succeeds.`

/**
 * Shell functions that keep existing data until a restore has succeeded. Nothing is overwritten, and each attempt gets
 * its own directory: an attempt that was never marked as finished may still have served the cluster for weeks.
 *
 * - `begin_restore` records the attempt. It clears `restored` first, so that an interrupted attempt is never mistaken
 *   for a finished one, which would delete what was set aside.
 * - `copy_aside PATH…` and `move_aside PATH…` add to `incomplete`, where an interrupted attempt continues.
 * - `close_aside` gives that directory the next free number.
 *
 * Expects ID and `set -e`.
 */
export const SET_ASIDE = `
begin_restore() {
  echo "$ID" > /var/lib/slipway/restoring
  rm -f /var/lib/slipway/restored
  mkdir -p ${ASIDE}/incomplete
  chmod 0700 ${ASIDE}
  sync
}
put_aside() {
  how=$1
  shift
  for source in "$@"; do
    if [ ! -e "$source" ] && [ ! -L "$source" ]; then continue; fi
    destination=${ASIDE}/incomplete$source
    while [ -e "$destination" ] || [ -L "$destination" ]; do destination=$destination.again; done
    mkdir -p "$(dirname "$destination")"
    if [ "$how" = move ]; then mv "$source" "$destination"; else cp -a "$source" "$destination"; fi
  done
}
copy_aside() { put_aside copy "$@"; }
move_aside() { put_aside move "$@"; }
close_aside() {
  number=1
  while [ -e "${ASIDE}/$number" ]; do number=$((number + 1)); done
  mv ${ASIDE}/incomplete "${ASIDE}/$number"
  sync
}
`
