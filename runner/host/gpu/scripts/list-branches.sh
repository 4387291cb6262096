# Sets up the source of driver packages and prints `branch=NNN` for each branch that it offers. Changes no driver.
# Parameters: MODE (`apply`), FENCE, MARK, SIGNED as in find-branches.sh, and REPOSITORIES and PACKAGES as in prepare-host.sh.

set -u
export DEBIAN_FRONTEND=noninteractive NEEDRESTART_MODE=a LC_ALL=C
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
source ../../scripts/guard.sh
source ../../scripts/helpers.sh
source ../../scripts/repositories.sh
source ../../scripts/packages.sh
[ "$lists" = fresh ] || refresh
source ./find-branches.sh
if [ -z "$branches" ] && [ -n "$unfetched" ]; then lacking "no NVIDIA driver was found"; fi
printf '%s\n' "$branches"
