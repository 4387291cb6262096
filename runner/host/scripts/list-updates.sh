# Prints the packages with pending updates, and whether a reboot is required. Changes only the package lists.
# Without an `updates` line, they are unknown. With `incomplete`, a source that may have more could not be read.
# Parameters: WHICH, NOW.

export LC_ALL=C PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
source ./dpkg-interrupted.sh
source ./updates.sh
note_kernels
if dpkg_interrupted; then
  half=$(awk '/^Package: / { name = $2 } /^Status: [a-z]+ (reinstreq|ok (half-|unpacked|triggers-))/ { printf "%s ", name }' /var/lib/dpkg/status)
  echo "updates=${half:-dpkg}"
elif ensure_recent_lists && updates; then
  echo "updates=$waiting"
  if [ "$WHICH" = all ] && [ -n "$partial" ]; then echo "incomplete=yes"; fi
fi
if reboot_required; then echo "restart=yes"; fi
echo inspected
