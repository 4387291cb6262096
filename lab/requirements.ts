import { accessSync, constants, existsSync, readFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'

/** Required commands and the Debian package of each. */
const MACHINES: Readonly<Record<string, string>> = {
  mmdebstrap: 'mmdebstrap',
  'systemd-nspawn': 'systemd-container',
  ip: 'iproute2',
  mount: 'mount',
  chroot: 'coreutils',
  gpg: 'gnupg',
  gpgv: 'gpgv',
  'dpkg-deb': 'dpkg',
  'apt-ftparchive': 'apt-utils',
  'ssh-keygen': 'openssh-client',
  sshd: 'openssh-server',
  flock: 'util-linux',
  nft: 'nftables',
  openssl: 'openssl',
}
/** Required for virtual machines only. */
const VIRTUAL_MACHINES: Readonly<Record<string, string>> = {
  'qemu-system-x86_64': 'qemu-system-x86',
  'qemu-img': 'qemu-utils',
  genisoimage: 'genisoimage',
  mke2fs: 'e2fsprogs',
  setpriv: 'util-linux',
}
const ARTIFACTS: Readonly<Record<string, string>> = {
  mmdebstrap: 'mmdebstrap',
  gcc: 'gcc libc6-dev',
  tar: 'tar',
}
/** Go's default install location, and Debian's admin commands. */
const EXTRA_PATH = ['/usr/local/go/bin', '/usr/sbin', '/sbin']
/** Capability bits for networking, mounts and namespaces. */
const CAP_NET_ADMIN = 12n
const CAP_SYS_ADMIN = 21n

/** Describes in one line what the host lacks to run lab machines; `undefined` if nothing is missing. */
export function missingForLab(): string | undefined {
  if (process.platform !== 'linux') return 'the lab needs Linux'
  if (process.getuid?.() !== 0) return 'the lab needs root'
  const capabilities = BigInt(`0x${/^CapEff:\s*([0-9a-f]+)$/m.exec(readFileSync('/proc/self/status', 'utf8'))?.[1]}`)
  if ([CAP_NET_ADMIN, CAP_SYS_ADMIN].some((bit) => ((capabilities >> bit) & 1n) === 0n))
    return 'the lab needs the capabilities CAP_SYS_ADMIN and CAP_NET_ADMIN, which root does not have here'
  const packages = packagesOf(MACHINES)
  if (packages.length > 0) return `the lab needs the packages ${packages.join(', ')}`
  return undefined
}

/** Describes in one line what the host lacks to run virtual machines. */
export function missingForVirtualMachines(): string | undefined {
  if (process.arch !== 'x64') return 'virtual machines need an x86-64 CPU'
  const packages = packagesOf(VIRTUAL_MACHINES)
  if (packages.length > 0) return `virtual machines need the packages ${packages.join(', ')}`
  if (!existsSync('/dev/net/tun')) return 'virtual machines need /dev/net/tun'
  return undefined
}

/** Describes in one line what the host lacks to build artifacts. */
export function missingForArtifacts(): string | undefined {
  if (!isProgram('go'))
    return 'building artifacts needs Go 1.21 or later, which downloads the required toolchains: https://go.dev/dl'
  const packages = packagesOf(ARTIFACTS)
  if (packages.length > 0) return `building artifacts needs the packages ${packages.join(', ')}`
  return undefined
}

/**
 * The Debian packages to install: those required for machines and artifacts, and the optional ones for virtual
 * machines.
 */
export function missingPackages(): { readonly lab: readonly string[]; readonly virtualMachines: readonly string[] } {
  const names = (programs: Readonly<Record<string, string>>): readonly string[] => [
    ...new Set(packagesOf(programs).flatMap((one) => one.split(' '))),
  ]
  return {
    lab: names({ ...MACHINES, ...ARTIFACTS }),
    virtualMachines: process.arch === 'x64' ? names(VIRTUAL_MACHINES) : [],
  }
}

function packagesOf(programs: Readonly<Record<string, string>>): readonly string[] {
  return Object.entries(programs).flatMap(([name, from]) => (isProgram(name) ? [] : [from]))
}

function isProgram(name: string): boolean {
  return [...(process.env['PATH'] ?? '').split(delimiter), ...EXTRA_PATH].some((folder) => {
    try {
      accessSync(join(folder, name), constants.X_OK)
      return true
    } catch {
      return false
    }
  })
}
