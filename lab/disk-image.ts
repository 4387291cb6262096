import { createHash } from 'node:crypto'
import { mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { buildOnce } from './build-once.ts'
import { runCommand } from './command.ts'
import { debianMirror } from './root-filesystem.ts'

const SUITE = 'bookworm'
/** The packages of Debian's generic cloud image, plus the QEMU guest agent. */
const PACKAGES =
  'linux-image-cloud-amd64 initramfs-tools lz4 systemd-sysv dbus udev kmod procps iproute2 iputils-ping netbase nftables openssh-server sudo cloud-init cloud-guest-utils e2fsprogs systemd-resolved python3-minimal ca-certificates unattended-upgrades qemu-guest-agent'.split(
    ' ',
  )
const EXCLUDED_PATHS = ['/usr/share/man/*', '/usr/share/locale/*', '/usr/share/doc/*']
/** Enough for the packages. A machine's disk is larger, and cloud-init grows the file system. */
const SIZE = '2G'
/**
 * Only the modules for the virtual disk and the seed drive. The initrd is a tenth of Debian's, which matters under
 * emulation.
 */
const EARLY_MODULES = 'virtio_pci virtio_blk virtio_scsi virtio_net sd_mod sr_mod ext4 isofs crc32c_generic'.split(' ')
/** Units that are slow or noisy under emulation and useless on a short-lived machine. */
const MASKED =
  'apt-daily.timer apt-daily-upgrade.timer e2scrub_all.timer e2scrub_reap.service fstrim.timer man-db.timer systemd-networkd-wait-online.service'

/** A pristine Debian image for virtual machines. */
export interface DiskImage {
  /** A qcow2 file with one unpartitioned file system, used read-only. */
  readonly disk: string
  /** The image's kernel and initrd, which QEMU loads without a boot loader. */
  readonly kernel: string
  readonly initrd: string
}

/**
 * Builds and caches a Debian 12 disk image with mmdebstrap (two to four minutes, 600 MiB). It needs no loop devices or
 * mounts, because mke2fs populates the file system from a directory.
 * @param folder - The lab's cache directory.
 */
export async function diskImage(folder: string): Promise<DiskImage> {
  const name = createHash('sha256')
    .update([SUITE, SIZE, ...PACKAGES, ...EXCLUDED_PATHS, ...EARLY_MODULES, MASKED, MIRROR].join(' '))
    .digest('hex')
    .slice(0, 12)
  const image = await buildOnce(join(folder, `${SUITE}-disk-${name}`), make)
  return { disk: join(image, 'disk.qcow2'), kernel: join(image, 'vmlinuz'), initrd: join(image, 'initrd.img') }
}

async function make(folder: string): Promise<void> {
  const [root, raw] = [join(folder, 'root'), join(folder, 'disk.raw')]
  const hooks = [
    `printf 'MODULES=list\\nBUSYBOX=auto\\nCOMPRESS=lz4\\n' > "$1/etc/initramfs-tools/conf.d/lab"`,
    `printf '%s\\n' ${EARLY_MODULES.join(' ')} > "$1/etc/initramfs-tools/modules"`,
    'chroot "$1" update-initramfs -u -k all',
    'chroot "$1" systemctl enable systemd-networkd ssh lab-mirror',
    `chroot "$1" systemctl mask ${MASKED}`,
    'rm -f "$1"/etc/ssh/ssh_host_* && : > "$1/etc/machine-id"',
  ]
  const files = join(folder, 'files')
  for (const [path, text] of [
    ['etc/fstab', 'LABEL=root / ext4 defaults,noatime 0 1\n'],
    [
      'etc/cloud/cloud.cfg.d/90_lab.cfg',
      'datasource_list: [NoCloud, None]\nlocale: C.UTF-8\napt: {preserve_sources_list: true}\n',
    ],
    ['etc/systemd/system/lab-mirror.service', MIRROR],
  ] as const) {
    mkdirSync(join(files, path, '..'), { recursive: true })
    writeFileSync(join(files, path), text)
  }
  await runCommand(
    'nice',
    'mmdebstrap',
    '--variant=minbase',
    '--skip=check/empty',
    `--include=${PACKAGES.join(',')}`,
    '--aptopt=Acquire::Languages "none"',
    '--dpkgopt=force-unsafe-io',
    ...EXCLUDED_PATHS.map((path) => `--dpkgopt=path-exclude=${path}`),
    `--customize-hook=copy-in "${files}/etc" /`,
    ...hooks.map((script) => `--customize-hook=${script}`),
    SUITE,
    root,
    debianMirror(),
  )
  const [version] = readdirSync(join(root, 'boot')).flatMap((file) => /^vmlinuz-(.+)$/.exec(file)?.slice(1) ?? [])
  if (version === undefined) throw new Error(`${root}/boot has no kernel`)
  renameSync(join(root, 'boot', `vmlinuz-${version}`), join(folder, 'vmlinuz'))
  renameSync(join(root, 'boot', `initrd.img-${version}`), join(folder, 'initrd.img'))
  await runCommand('mke2fs', '-q', '-t', 'ext4', '-L', 'root', '-d', root, raw, SIZE)
  await runCommand('qemu-img', 'convert', '-O', 'qcow2', raw, join(folder, 'disk.qcow2'))
  for (const path of [root, raw, files]) rmSync(path, { recursive: true, force: true })
}

/** The mirror's address changes with each lab run, so it is passed on the kernel command line. */
const MIRROR = `[Unit]
DefaultDependencies=no
ConditionKernelCommandLine=lab.debian
After=systemd-remount-fs.service
Before=cloud-init-local.service sysinit.target

[Service]
Type=oneshot
ExecStart=/bin/sh -c 'sed -n "s|.*lab.debian=\\\\([^ ]*\\\\).*|deb [trusted=yes] \\\\1 ${SUITE} main|p" /proc/cmdline > /etc/apt/sources.list'

[Install]
WantedBy=sysinit.target
`
