// Names and versions follow Ubuntu's restricted component, NVIDIA's driver installation guide for Debian, and the container
// toolkit's installation guide. Dependencies are reduced to those that carry the module and nvidia-smi.
import type { Os } from './os.ts'
import type { AvailablePackage } from './package.ts'

const VERSIONS: Readonly<Record<number, string>> = {
  535: '535.309.01',
  570: '570.133.20',
  580: '580.173.02',
  590: '590.48.01',
  595: '595.91.07',
  610: '610.57.04',
}
export const UBUNTU_BRANCHES = [535, 570, 580, 595]
const SMI = ['/usr/bin/nvidia-smi']

function offer(name: string, version: string, more: Partial<AvailablePackage> = {}): AvailablePackage {
  return { name, version, depends: [], kb: 100, installedKb: 400, programs: [], units: [], conflicts: [], ...more }
}

/** The driver packages in the distribution's own archive, and the kernel headers that DKMS needs. */
export function archiveDriverPackages(os: Os): readonly AvailablePackage[] {
  const headers = [os.kernel, 'cloud-amd64'].map((flavour) => offer(`linux-headers-${flavour}`, '6.1.148-1'))
  if (os.id !== 'ubuntu') return headers
  // Not in Ubuntu's archive. It stands for a user's package that was built for one branch.
  headers.push(offer('fan-control', '1.0', { depends: ['nvidia-utils-570-server'] }))
  const drivers = UBUNTU_BRANCHES.flatMap((branch) => {
    const version = `${VERSIONS[branch]}-0ubuntu1`
    const conflicts = UBUNTU_BRANCHES.filter((other) => other !== branch).map((other) => `nvidia-utils-${other}-server`)
    return [
      offer(`nvidia-utils-${branch}-server`, version, { programs: SMI, conflicts }),
      ...['', '-open'].flatMap((open) => [
        offer(`nvidia-headless-no-dkms-${branch}-server${open}`, version),
        offer(`nvidia-dkms-${branch}-server${open}`, version),
        offer(`linux-modules-nvidia-${branch}-server${open}-${os.kernel}`, '6.8.0-88.89'),
      ]),
    ]
  })
  return [
    ...headers,
    ...drivers,
    offer('ubuntu-drivers-common', '1:0.9.7.6', { programs: ['/usr/bin/ubuntu-drivers'] }),
  ]
}

/** NVIDIA's repository for Debian 13 starts with branch 590. */
export function cudaPackages(os: Os): readonly AvailablePackage[] {
  const branches = os.version === '13' ? [590, 595, 610] : [570, 580, 590, 595, 610]
  return branches.flatMap((branch) => [
    offer(`nvidia-driver-pinning-${branch}`, `${branch}-1`, {
      conflicts: branches.filter((other) => other !== branch).map((other) => `nvidia-driver-pinning-${other}`),
    }),
    offer('nvidia-driver-cuda', `${VERSIONS[branch]}-1`, { programs: SMI }),
    offer('nvidia-kernel-dkms', `${VERSIONS[branch]}-1`, { conflicts: ['nvidia-kernel-open-dkms'] }),
    offer('nvidia-kernel-open-dkms', `${VERSIONS[branch]}-1`, { conflicts: ['nvidia-kernel-dkms'] }),
  ])
}

export function toolkitPackages(): readonly AvailablePackage[] {
  return ['1.19.1-1', '1.20.0-1'].flatMap((version) => [
    ...['libnvidia-container1', 'libnvidia-container-tools', 'nvidia-container-toolkit'].map((name) =>
      offer(name, version),
    ),
    offer('nvidia-container-toolkit-base', version, { programs: ['/usr/bin/nvidia-container-runtime'] }),
  ])
}

/** True if an installed `nvidia-driver-pinning-NNN` gives this version priority 1000. */
export function isPinned(installed: (name: string) => boolean, { name, version }: AvailablePackage): boolean {
  return name.startsWith('nvidia-') && installed(`nvidia-driver-pinning-${version.split('.')[0]}`)
}
