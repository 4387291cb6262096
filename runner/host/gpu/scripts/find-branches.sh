# Sets `branches` to one line `branch=NNN` for each driver branch in the package lists. Needs ID from /etc/os-release.
# Parameters: SIGNED (`yes` if only Ubuntu's prebuilt modules can be loaded).
# shellcheck disable=SC2034 # The scripts that source this one read it.

if [ "$ID" = ubuntu ]; then
  # Prints `nvidia-driver-580-server, (kernel modules provided by …)` for each driver that lists the card.
  # Without --include-dkms it prints none for a kernel that has no prebuilt modules. Older versions lack the option.
  if [ "$SIGNED" = yes ] || ! drivers=$(ubuntu-drivers list --gpgpu --include-dkms 2>/dev/null); then
    drivers=$(ubuntu-drivers list --gpgpu)
  fi
  branches=$(printf '%s\n' "$drivers" | sed -n -E 's/^nvidia-driver-([0-9]{3})-server.*/branch=\1/p')
else
  branches=$(apt-cache pkgnames nvidia-driver-pinning- | sed -n -E 's/^nvidia-driver-pinning-([0-9]{3})$/branch=\1/p')
fi
