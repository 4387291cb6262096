# Formats, mounts and grows additional disks. With MODE=check, prints `needed …` for each disk that is not mounted at its
# path or whose file system is too small. With MODE=apply, fixes them.
# Parameters: MODE, FENCE, MARK, DISKS (lines of `PURPOSE PATH GIB`).

set -u
export LC_ALL=C PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
nl='
'
fail() { printf 'error: %s\n' "$1" >&2; exit "${2:-1}"; }
source ./mounted-disks.sh

if [ "$MODE" = check ]; then
  mounted=$(mounted_disks)
  while read -r purpose path gib; do
    [ -n "$purpose" ] || continue
    settled=
    while read -r name on size; do
      if [ "$name $on" = "disk=$purpose $path" ] && [ "$size" -ge "$gib" ]; then settled=yes; fi
    done <<LIST
$mounted
LIST
    [ -n "$settled" ] || echo "needed disk $purpose"
  done <<LIST
$DISKS
LIST
  echo "settled check"
  exit 0
fi
source ./guard.sh

# find_disk PURPOSE: sets $disk to the device with the serial number that the hypervisor assigned.
find_disk() {
  disk=
  while read -r name serial _; do
    [ "$serial" = "slipway-$1" ] || continue
    [ -z "$disk" ] || fail "$disk and /dev/$name both have the serial number $serial" "$EXIT_DISK_OCCUPIED"
    disk=/dev/$name
  done <<LIST
$(lsblk --nodeps --noheadings --raw --output NAME,SERIAL)
LIST
}

is_mounted() {
  while read -r from on _; do
    if [ "$from $on" = "$disk $path" ]; then return 0; fi
  done < /proc/mounts
  return 1
}

# Formats a disk only if it is verifiably empty right now. An existing ext4 file system is used as it is. Only the first
# 4 KiB are compared, because LVM zeroes no more of a new volume.
ensure_file_system() {
  if [ "$(blkid -p -s TYPE -o value "$disk")" = ext4 ]; then return 0; fi
  blkid -p "$disk" >/dev/null 2>&1
  nothing=$?
  signatures=$(wipefs --noheadings --output TYPE "$disk" 2>&1) || nothing=unknown
  parts=$(lsblk --noheadings --raw --output NAME "$disk") || nothing=unknown
  cmp -s -n 4096 "$disk" /dev/zero || nothing=data
  if [ "$nothing" != 2 ] || [ -n "$signatures" ] || [ "/dev/$parts" != "$disk" ]; then
    signatures=${signatures:-data of an unknown kind}
    fail "the disk $purpose ($disk) is not empty and has no ext4 file system: ${signatures//$nl/, }" "$EXIT_DISK_OCCUPIED"
  fi
  mkfs.ext4 -q -m 0 "$disk" </dev/null >/dev/null || fail "formatting $disk"
  echo "changed file system of $purpose"
}

while read -r purpose path gib; do
  [ -n "$purpose" ] || continue
  find_disk "$purpose"
  # A hot-plugged disk takes a moment to appear.
  attempts=1
  while [ -z "$disk" ] && [ "$attempts" -lt 30 ]; do
    sleep 1
    attempts=$((attempts + 1))
    find_disk "$purpose"
  done
  [ -n "$disk" ] || fail "no disk has the serial number slipway-$purpose" "$EXIT_NO_DISK"

  # systemd may mount a disk that it already knows at any moment from here on.
  if ! is_mounted; then
    while read -r from on _; do
      case "$from $on" in
        "$disk $path") ;;
        "$disk "*) fail "the disk $purpose is mounted at $on, not at $path" "$EXIT_DISK_OCCUPIED" ;;
        *" $path") fail "$from is mounted at $path, the mount point of the disk $purpose" "$EXIT_DISK_OCCUPIED" ;;
      esac
    done < /proc/mounts
    mkdir -p "$path" || fail "creating $path"
    if [ -z "$(ls -A "$path")" ]; then
      ensure_file_system
      # Keeps pods and volume provisioners from writing to the mount point while the disk is missing.
      chattr +i "$path" || fail "protecting $path"
      if is_mounted || [ -n "$(ls -A "$path")" ]; then chattr -i "$path"; fi
    fi
    [ -z "$(ls -A "$path")" ] || is_mounted ||
      fail "there are files in $path, which the disk $purpose would hide" "$EXIT_DISK_OCCUPIED"
  fi

  id=$(blkid -p -s UUID -o value "$disk")
  [ -n "$id" ] || fail "the file system of $disk has no UUID"
  # With nofail, the machine boots even if the disk is missing.
  line="UUID=$id $path ext4 defaults,nofail,x-systemd.growfs,x-slipway.disk=$purpose 0 2"
  text=
  found=
  while IFS= read -r entry || [ -n "$entry" ]; do
    case "$entry" in
      '#'*) ;;
      "$line") found=yes ;;
      *"x-slipway.disk=$purpose "*) continue ;;
    esac
    text=$text$entry$nl
  done < /etc/fstab
  if [ -z "$found" ]; then
    # shellcheck disable=SC2015 # Fails if either command fails.
    printf '%s%s\n' "$text" "$line" > /etc/fstab.slipway && mv /etc/fstab.slipway /etc/fstab || fail "writing /etc/fstab"
    systemctl daemon-reload
  fi
  if ! is_mounted; then
    # systemd unmounts a device that udev has not announced yet.
    udevadm trigger --settle "$disk" >/dev/null 2>&1 || true
    mount "$path" || is_mounted || fail "mounting $disk at $path"
    echo "changed mount of $purpose"
  fi
  output=$(resize2fs "$disk" 2>&1 >/dev/null) || fail "growing the file system of $purpose: ${output##*"$nl"}"
done <<LIST
$DISKS
LIST
echo "settled apply"
