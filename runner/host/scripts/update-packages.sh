# Installs pending OS updates. Prints `changed restart` if the host must reboot.
# Parameters: MODE (see helpers.sh), FENCE, MARK, WHICH, NOW.
# shellcheck disable=SC2086 # Package lists are split into words.

set -u
export DEBIAN_FRONTEND=noninteractive NEEDRESTART_MODE=a LC_ALL=C
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
if [ "$MODE" = apply ]; then
source ./guard.sh
fi
source ./helpers.sh
source ./updates.sh
note_kernels
source ./dpkg-repair.sh
if [ "$MODE" = apply ]; then
  refresh
  record_refresh "$(cat "$staged")" || { tail -n 10 "$staged" >&2; fail "apt cannot read the security archive, so its updates are unknown"; }
else
  ensure_recent_lists || report_change "package lists"
fi
if ! updates; then
  case "$apt_output" in *"invalid for APT::Default-Release"*) fail "the package sources include no security archive, so security updates cannot be identified" ;; esac
  printf '%s\n' "$apt_output" | tail -n 10 >&2
  fail "apt-get --simulate upgrade"
fi
if [ -n "$waiting" ]; then
  report_change "updates: $waiting"
  # apt marks packages that are installed by name as manual, so autoremove would never remove them.
  automatic=$(apt-mark showauto $waiting)
  apt install --no-remove --no-install-recommends $waiting >"$staged" 2>&1 || { tail -n 20 "$staged" >&2; lacking "installing updates"; }
  [ -z "$automatic" ] || apt-mark auto $automatic >/dev/null || fail "marking the updated packages as automatically installed"
  # Each kernel takes about 300 MB, and nothing else removes the old ones.
  old=$(apt-get -s autoremove 2>/dev/null | awk '$1 == "Remv" && $2 ~ /^linux-(headers|image|modules)/ { printf "%s ", $2 }')
  [ -z "$old" ] || apt remove $old >"$staged" 2>&1 || { tail -n 20 "$staged" >&2; fail "removing old kernels"; }
fi
if reboot_required; then report_change restart; fi
echo "settled $MODE"
