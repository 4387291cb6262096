/**
 * Sets `arch` to dpkg's name of the architecture. Bash knows the one it was built for; only about others is dpkg asked.
 */
export const ARCHITECTURE = `
case $HOSTTYPE in
  x86_64) arch=amd64 ;;
  aarch64) arch=arm64 ;;
  *) arch=$(dpkg --print-architecture 2>/dev/null || uname -m) ;;
esac`
