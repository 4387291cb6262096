# Prints the kernel's boot ID, and whether the host is clear of an unfinished installation or reboot. Read-only.

export LC_ALL=C PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
source ./dpkg-interrupted.sh
boot=$(cat /proc/sys/kernel/random/boot_id) || exit
echo "boot=$boot"
if ! dpkg_interrupted && [ ! -e /run/slipway-restart ]; then echo "settled=yes"; fi
echo inspected
