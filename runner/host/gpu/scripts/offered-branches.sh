# Prints `branch=NNN` for each driver branch in the host's current package lists. Read-only.
# Parameters: SIGNED, as in find-branches.sh.

export LC_ALL=C PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
# shellcheck source=/dev/null
. /etc/os-release
source ./find-branches.sh
printf '%s\n' "$branches"
