# Functions that detect pending OS updates. Parameters: WHICH (`security` or `all`), NOW (Unix time in seconds).
#
# apt prints the origin of each version: `Inst openssl [3.0.16-1] (3.0.17-1 Debian-Security:12/oldstable-security [amd64])`.
# It does not list held packages, or updates that would remove another package.
# shellcheck disable=SC2034 # The including script reads `waiting`.

# record_refresh ERRORS: judges `apt-get update` by what it printed. Its exit status is 0 if a source is unreachable or its key has
# expired, and 100 if any source is gone. False unless the security archive was read; sets $partial if another source was not.
record_refresh() {
  partial=
  while IFS= read -r line; do
    case "$line" in 'E: Some index files failed'*) continue ;; 'E: '* | 'W: Failed to fetch '*) ;; *) continue ;; esac
    case "$line" in
      *'-security InRelease'* | *'-security Release'* | *dists[/_]*-security[/_]*) return 1 ;;
      *[a-z]:/*) partial=yes ;;
      # An error that names no source, such as a held lock, concerns them all.
      *) return 1 ;;
    esac
  done <<< "$1"
  printf '%s\n' "$NOW" "$partial" > /var/lib/slipway/lists
}
# Refreshes the package lists if they are over six hours old, since apt's timers are disabled. Results as for `record_refresh`.
ensure_recent_lists() {
  fetched=0 partial=
  if [ -r /var/lib/slipway/lists ]; then { read -r fetched; read -r partial; } < /var/lib/slipway/lists || true; fi
  # The age is negative after the runner's clock was corrected.
  age=$((NOW - fetched))
  if [ "${age#-}" -lt 21600 ] && { [ -z "$partial" ] || [ "$WHICH" = security ]; }; then return 0; fi
  # With apt's default timeout and retries, one unresponsive source would outlast the limit.
  errors=$(timeout 60 apt-get -q -y -o Acquire::http::Timeout=20 -o Acquire::Retries=1 update 2>&1 >/dev/null)
  case "$?:$errors" in 0:* | 100:*'E: '*) record_refresh "$errors" ;; *) return 1 ;; esac
}
# updates: sets $waiting to the upgradable packages. False if apt fails, with its output in $apt_output.
updates() {
  # Prefer the security archive, or apt would hide a security fix that a regular update has since superseded.
  if [ "$WHICH" = security ]; then set -- -t '/-security$/'; else set --; fi
  apt_output=$(apt-get -s -q -o Debug::NoLocking=true "$@" --with-new-pkgs upgrade 2>&1) || return 1
  waiting=$(printf '%s\n' "$apt_output" |
    awk -v which="$WHICH" '$1 == "Inst" && $3 ~ /^\[/ && (which == "all" || /-security[, ]/) { printf "%s ", $2 }')
}
# Records the kernels at the first check after boot. Compares inodes, because timestamps may be wrong.
kernels() { stat -c '%i:%n' /boot/vmlinuz-* 2>/dev/null | tr '\n' ' '; }
note_kernels() { [ -e /run/slipway-kernels ] || kernels > /run/slipway-kernels; }
# True if the system requests a reboot or a kernel was installed since the last boot.
reboot_required() {
  if [ -e /run/reboot-required ]; then return 0; fi
  # An updated NVIDIA library does not work with the module that is still loaded.
  if [ -e /var/lib/slipway/gpu-branch ] && timeout 20 nvidia-smi 2>&1 | grep -q 'version mismatch'; then return 0; fi
  known=
  read -r known < /run/slipway-kernels || true
  for kernel in $(kernels); do case " $known " in *" $kernel "*) ;; *) return 0 ;; esac; done
  return 1
}
