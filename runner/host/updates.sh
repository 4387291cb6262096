# shellcheck shell=sh disable=SC2034
# Nobody else fetches package lists where the timers of apt are off. Six hours old ones will do; false when there are no
# others and none can be had.
lists_of_today() {
  fetched=0
  if [ -r /var/lib/slipway/lists ]; then read -r fetched < /var/lib/slipway/lists || true; fi
  if [ $((NOW - fetched)) -lt 21600 ]; then return 0; fi
  timeout 60 apt-get -q -y update >/dev/null 2>&1 && echo "$NOW" > /var/lib/slipway/lists
}
# updates: sets waiting to the names of what has a newer version; false when apt does not tell, with its words in said.
updates() {
  # A fix that an ordinary update has replaced since is one of the security archive only for who prefers that.
  if [ "$WHICH" = security ]; then set -- -t '/-security$/'; else set --; fi
  said=$(apt-get -s -q -o Debug::NoLocking=true "$@" --with-new-pkgs upgrade 2>&1) || return 1
  waiting=$(printf '%s\n' "$said" |
    awk -v which="$WHICH" '$1 == "Inst" && $3 ~ /^\[/ && (which == "all" || /-security[, ]/) { printf "%s ", $2 }')
}
# Kernels as they were when somebody first looked since the machine started: clocks may be wrong then.
kernels() { stat -c '%i:%n' /boot/vmlinuz-* 2>/dev/null | tr '\n' ' '; }
note_kernels() { [ -e /run/slipway-kernels ] || kernels > /run/slipway-kernels; }
# Whether the system says that it has to start anew, or has got a kernel since it did.
restart_waits() {
  if [ -e /run/reboot-required ]; then return 0; fi
  known=
  read -r known < /run/slipway-kernels || true
  for kernel in $(kernels); do case " $known " in *" $kernel "*) ;; *) return 0 ;; esac; done
  return 1
}
