/** Base image commands that belong to no simulated package and that just-bash implements. */
const JUST_BASH_COMMANDS = `
awk base64 basename cat chmod column comm cut date diff dirname du echo egrep expand expr false fgrep file
find fold grep gunzip gzip head join ln md5sum mkdir mv nl od paste printenv printf pwd readlink rev rm rmdir
sed seq sha1sum sha256sum sleep sort split strings tac tail tar tee time touch tr true uniq wc which zcat`

/** Base image commands that `programs` implements. */
const SIMULATED_COMMANDS = `
arch bash chattr chgrp chown cmp cp dash dd df env findmnt flock getconf getent groups hostname id install ionice kill
logger ls lsblk mktemp mount mountpoint nice nohup nproc realpath setsid sh stat stdbuf sync timeout truncate
umount uname whoami xargs ssh-keygen cloud-init udevadm`

const IN_USR_SBIN =
  'blkid dumpe2fs groupadd halt mkfs.ext4 poweroff reboot resize2fs shutdown swapoff swapon useradd usermod wipefs'

const words = (list: string): string[] => list.trim().split(/\s+/)

export const justBashPrograms: readonly string[] = words(JUST_BASH_COMMANDS)

export function basePrograms(): string[] {
  return [
    ...[...justBashPrograms, ...words(SIMULATED_COMMANDS)].map((name) => `/usr/bin/${name}`),
    ...words(IN_USR_SBIN).map((name) => `/usr/sbin/${name}`),
    '/usr/lib/apt/apt-helper',
  ]
}
