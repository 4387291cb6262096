# Fails unless this run may reboot the host: it must be this cluster's, and no package may be half installed.
# Parameters: FENCE, MARK.

set -u
export LC_ALL=C PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
source ../../scripts/guard.sh
source ../../scripts/dpkg-interrupted.sh
if dpkg_interrupted; then echo "a package installation is running or was interrupted" >&2; exit 1; fi
exit 0
