# Grows the root partition and file system, as cloud-init does at boot. Without cloud-init, that is left to the user.
# Parameters: FENCE, MARK.

source ../../../host/scripts/guard.sh
command -v cloud-init >/dev/null 2>&1 || exit 0
for module in growpart resizefs; do cloud-init single --name "$module" --frequency always || exit 1; done
