# Finishes an interrupted installation, which would block all further ones. Requires helpers.sh.
# shellcheck disable=SC2154 # helpers.sh sets `staged`.

source ./dpkg-interrupted.sh
# torn: lists the packages whose unpacking was interrupted.
torn() { awk '/^Package: / { name = $2 } /^Status: [a-z]+ reinstreq / { printf "%s ", name }' /var/lib/dpkg/status; }
if cut_off; then
  need "packages that were cut off half way"
  tries=0
  until dpkg --force-confold --configure -a >"$staged" 2>&1; do
    tries=$((tries + 1))
    # Only the runner was interrupted; the installation that it started is still running.
    if [ "$tries" -lt 60 ] && grep -q 'locked by another process' "$staged"; then sleep 5; continue; fi
    [ -z "$(torn)" ] || break
    tail -n 20 "$staged" >&2
    fail "dpkg --configure -a: finishing what was cut off"
  done
  # apt considers these installed, and their dependents cannot be configured until they are reinstalled.
  halves=$(torn)
  if [ -n "$halves" ]; then
    # shellcheck disable=SC2086 # A list of package names.
    whole() { apt install --reinstall --no-install-recommends --allow-change-held-packages $halves >"$staged" 2>&1 && [ -z "$(torn)" ]; }
    whole || { refresh; whole; } || { tail -n 20 "$staged" >&2; fail "installing again what was cut off while it was unpacked: $halves"; }
  fi
fi
