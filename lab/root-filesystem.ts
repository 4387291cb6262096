import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { buildOnce } from './build-once.ts'
import { runCommand } from './command.ts'
import { DEBIAN_RELEASES, type DebianVersion } from './debian-release.ts'

/** The packages of a cloud image, without kernel and boot loader. They do not include curl or gnupg. */
const PACKAGES =
  'systemd-sysv dbus udev kmod procps iproute2 iputils-ping netbase nftables openssh-server sudo cloud-init systemd-resolved python3-minimal ca-certificates unattended-upgrades'.split(
    ' ',
  )
const EXCLUDED_PATHS = ['/usr/share/man/*', '/usr/share/locale/*', '/usr/share/doc/*']

/** The Debian mirror that the host uses. */
export function debianMirror(): string {
  const folder = '/etc/apt/sources.list.d'
  const files = [
    '/etc/apt/sources.list',
    ...(existsSync(folder) ? readdirSync(folder).map((f) => join(folder, f)) : []),
  ]
  for (const file of files) {
    if (!existsSync(file)) continue
    const url = /^(?:URIs:|deb(?: \[[^\]]*\])?)\s+(https?:\/\/\S+\/debian)\/?(?:\s|$)/m.exec(
      readFileSync(file, 'utf8'),
    )?.[1]
    if (url !== undefined) return url
  }
  return 'http://deb.debian.org/debian'
}

/**
 * Builds and caches a pristine Debian root file system with mmdebstrap (about a minute, 300 MiB).
 * @param folder - The lab's cache directory.
 * @returns The root directory, which machines use read-only.
 */
export async function rootFilesystem(folder: string, version: DebianVersion = '12'): Promise<string> {
  const { codename } = DEBIAN_RELEASES[version]
  const name = createHash('sha256')
    .update([codename, ...PACKAGES, ...EXCLUDED_PATHS].join(' '))
    .digest('hex')
    .slice(0, 12)
  return buildOnce(join(folder, `${codename}-${name}`), async (making) => {
    // Use a private mount namespace: mounts left by a killed build would prevent removing its directory.
    await runCommand(
      'unshare',
      '--mount',
      'nice',
      'mmdebstrap',
      '--variant=minbase',
      '--skip=check/empty',
      `--include=${PACKAGES.join(',')}`,
      '--aptopt=Acquire::Languages "none"',
      '--dpkgopt=force-unsafe-io',
      ...EXCLUDED_PATHS.map((path) => `--dpkgopt=path-exclude=${path}`),
      codename,
      making,
      debianMirror(),
    )
    for (const key of readdirSync(join(making, 'etc/ssh')).filter((file) => file.startsWith('ssh_host_')))
      rmSync(join(making, 'etc/ssh', key))
    writeFileSync(join(making, 'etc/machine-id'), '')
    writeFileSync(
      join(making, 'etc/cloud/cloud.cfg.d/90_lab.cfg'),
      'datasource_list: [NoCloud, None]\nlocale: C.UTF-8\n',
    )
    await runCommand('chroot', making, 'systemctl', 'enable', 'systemd-networkd', 'ssh')
  })
}
