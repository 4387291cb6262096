import { DISK_SERIAL } from '../../src/core/extra-disk.ts'
import { GUARD } from './fence.ts'

/** Exit status when something that is there would be lost or hidden: nothing was changed then. */
export const OCCUPIED = 95
/** Exit status when the machine does not see a disk that it is to have. */
export const NO_DISK = 96

/** Looks for a disk that was plugged in a moment ago, a second apart. */
const LOOKS = 30

/**
 * `mounted_disks` says `disk=PURPOSE PATH GIB` for each further disk that is mounted where our line in /etc/fstab has it,
 * with the size of its file system.
 */
export const MOUNTED_DISKS = `
mounted_disks() {
  [ -r /etc/fstab ] || return 0
  while read -r source path kind options others; do
    case "$source,$options" in '#'*) continue ;; *,x-slipway.disk=*) ;; *) continue ;; esac
    purpose=\${options##*x-slipway.disk=}
    device=
    while read -r from on others; do if [ "$on" = "$path" ]; then device=$from; fi; done < /proc/mounts
    [ -n "$device" ] || continue
    blocks=0
    size=0
    while IFS=: read -r name value; do
      case "$name" in 'Block count') blocks=\${value// /} ;; 'Block size') size=\${value// /} ;; esac
    done <<LIST
$(dumpe2fs -h "$device" 2>/dev/null)
LIST
    echo "disk=\${purpose%%,*} $path $((blocks * size / 1073741824))"
  done < /etc/fstab
}
`

/**
 * Told by MODE: `check` says `needed …` for each disk that is not mounted at its path or has a file system smaller than
 * wanted; `apply` makes it so. DISKS has a line `PURPOSE PATH GIB` for each.
 */
export const MOUNT = `
set -u
export LC_ALL=C PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
nl='
'
fail() { printf 'error: %s\\n' "$1" >&2; exit "\${2:-1}"; }
${MOUNTED_DISKS}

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
${GUARD}

# find_disk PURPOSE: by the serial number that the hypervisor gives it.
find_disk() {
  disk=
  while read -r name serial others; do
    [ "$serial" = "${DISK_SERIAL}$1" ] || continue
    [ -z "$disk" ] || fail "$disk and /dev/$name both have the serial number $serial" ${OCCUPIED}
    disk=/dev/$name
  done <<LIST
$(lsblk --nodeps --noheadings --raw --output NAME,SERIAL)
LIST
}

is_mounted() {
  while read -r from on others; do
    if [ "$from $on" = "$disk $path" ]; then return 0; fi
  done < /proc/mounts
  return 1
}

# Only what is empty beyond doubt, and seen to be so at this moment, gets a file system. One that is there is taken as it is.
# A new volume of LVM has zeros in its first 4 KiB alone.
have_file_system() {
  if [ "$(blkid -p -s TYPE -o value "$disk")" = ext4 ]; then return 0; fi
  blkid -p "$disk" >/dev/null 2>&1
  nothing=$?
  signatures=$(wipefs --noheadings --output TYPE "$disk" 2>&1) || nothing=unknown
  parts=$(lsblk --noheadings --raw --output NAME "$disk") || nothing=unknown
  cmp -s -n 4096 "$disk" /dev/zero || nothing=data
  if [ "$nothing" != 2 ] || [ -n "$signatures" ] || [ "/dev/$parts" != "$disk" ]; then
    signatures=\${signatures:-data of an unknown kind}
    fail "the disk $purpose ($disk) is neither empty nor does it have an ext4 file system: \${signatures//$nl/, }" ${OCCUPIED}
  fi
  mkfs.ext4 -q -m 0 "$disk" </dev/null >/dev/null || fail "formatting $disk"
  echo "changed file system of $purpose"
}

while read -r purpose path gib; do
  [ -n "$purpose" ] || continue
  find_disk "$purpose"
  looks=1
  while [ -z "$disk" ] && [ "$looks" -lt ${LOOKS} ]; do
    sleep 1
    looks=$((looks + 1))
    find_disk "$purpose"
  done
  [ -n "$disk" ] || fail "it sees no disk with the serial number ${DISK_SERIAL}$purpose" ${NO_DISK}

  # systemd mounts one that it knows from before when it appears, at any moment from here on.
  if ! is_mounted; then
    while read -r from on others; do
      case "$from $on" in
        "$disk $path") ;;
        "$disk "*) fail "the disk $purpose is mounted at $on, not at $path" ${OCCUPIED} ;;
        *" $path") fail "$from is mounted at $path, where the disk $purpose is to be" ${OCCUPIED} ;;
      esac
    done < /proc/mounts
    mkdir -p "$path" || fail "making $path"
    if [ -z "$(ls -A "$path")" ]; then
      have_file_system
      # While the disk is away, nobody writes into the folder below it: neither a pod nor who makes volumes.
      chattr +i "$path" || fail "protecting $path"
      if is_mounted || [ -n "$(ls -A "$path")" ]; then chattr -i "$path"; fi
    fi
    [ -z "$(ls -A "$path")" ] || is_mounted ||
      fail "there are files in $path, which the disk $purpose would hide" ${OCCUPIED}
  fi

  id=$(blkid -p -s UUID -o value "$disk")
  [ -n "$id" ] || fail "the file system of $disk has no UUID"
  # A machine whose disk is away starts all the same.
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
    printf '%s%s\\n' "$text" "$line" > /etc/fstab.slipway && mv /etc/fstab.slipway /etc/fstab || fail "writing /etc/fstab"
    systemctl daemon-reload
  fi
  if ! is_mounted; then
    # systemd lets go of a mount whose disk it has not heard of yet.
    udevadm trigger --settle "$disk" >/dev/null 2>&1 || true
    mount "$path" || is_mounted || fail "mounting $disk at $path"
    echo "changed mount of $purpose"
  fi
  said=$(resize2fs "$disk" 2>&1 >/dev/null) || fail "growing the file system of $purpose: \${said##*$nl}"
done <<LIST
$DISKS
LIST
echo "settled apply"
`
