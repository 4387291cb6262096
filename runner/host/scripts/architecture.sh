# Sets `arch` to dpkg's name for the architecture. The common ones come from Bash, which saves starting dpkg.
# shellcheck disable=SC2034 # The including script reads `arch`.

case $HOSTTYPE in
  x86_64) arch=amd64 ;;
  aarch64) arch=arm64 ;;
  *) arch=$(dpkg --print-architecture 2>/dev/null || uname -m) ;;
esac
