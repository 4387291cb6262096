import type { NvidiaModule } from '../gpu.ts'
import type { SimHost } from '../host.ts'
import { UBUNTU_BRANCHES } from '../nvidia-packages.ts'
import type { InstalledPackage } from '../package.ts'
import type { Program } from '../program.ts'
import { err, out } from '../program.ts'

function installed({ packages }: SimHost, pattern: RegExp): InstalledPackage | undefined {
  return [...packages.values()].find(({ name, configOnly }) => configOnly !== true && pattern.test(name))
}

const upstreamVersion = ({ version }: InstalledPackage): string => version.replace(/-.*/, '')
const libraries = (host: SimHost) => installed(host, /^nvidia-(utils-|driver-cuda)/)

/** Lists the GPUs in sysfs and binds a driver to them, as a boot does. nouveau wins unless it is blacklisted. */
export function bootGpus(host: SimHost): void {
  const { disk } = host
  if (host.secureBoot)
    disk.put('/sys/firmware/efi/efivars/SecureBoot-8be4df61-93ca-11d2-aa0d-00e098032b8c', '\u0006\0\0\0\u0001')
  host.nvidiaModule = undefined
  if (host.gpus.length === 0) return
  for (const [at, { device }] of host.gpus.entries())
    for (const [slot, id, type] of [
      [0, device, '030000'],
      [1, '10f1', '040300'],
    ] as const) {
      const path = `/sys/bus/pci/devices/0000:0${at + 1}:00.${slot}`
      disk.put(`${path}/vendor`, '0x10de\n')
      disk.put(`${path}/device`, `0x${id}\n`)
      disk.put(`${path}/class`, `0x${type}\n`)
    }
  const blacklisted = disk
    .names('/etc/modprobe.d')
    .some((name) => /^blacklist nouveau$/m.test(disk.text(`/etc/modprobe.d/${name}`) ?? ''))
  if (blacklisted) host.nvidiaModule = loadableModule(host)
  else host.modules.add('nouveau')
}

/** DKMS needs the kernel's headers, and Secure Boot accepts only Ubuntu's prebuilt modules. */
function loadableModule(host: SimHost): NvidiaModule | undefined {
  const library = libraries(host)
  const canBuild = !host.secureBoot && installed(host, /^linux-headers-/) !== undefined
  const module =
    (canBuild ? installed(host, /^nvidia-(dkms-|kernel-.*dkms)/) : undefined) ??
    installed(host, /^linux-modules-nvidia-/)
  if (module === undefined || library === undefined) return undefined
  return {
    version: upstreamVersion(module.name.startsWith('linux-') ? library : module),
    open: module.name.includes('-open'),
  }
}

const nvidiaSmi: Program = ({ host, argv }) => {
  const { nvidiaModule: module } = host
  const library = libraries(host)
  if (module === undefined || library === undefined)
    return out(
      "NVIDIA-SMI has failed because it couldn't communicate with the NVIDIA driver. Make sure that the latest NVIDIA driver is installed and running.\n",
      9,
    )
  if (upstreamVersion(library) !== module.version)
    return out('Failed to initialize NVML: Driver/library version mismatch\n', 18)
  const found = host.gpus.filter(
    (gpu) => Number.parseInt(module.version, 10) <= gpu.lastBranch && (gpu.openModules || !module.open),
  )
  if (found.length === 0) return out('No devices were found\n', 6)
  if (argv.join(' ') !== '--query-gpu=driver_version,name --format=csv,noheader')
    return err('nvidia-smi: the simulator has no such query\n', 2)
  return out(found.map(({ name }) => `${module.version}, ${name}\n`).join(''))
}

/** Lists the drivers whose modaliases match a card, in no particular order. */
const ubuntuDrivers: Program = ({ host, argv }) => {
  if (!/^list --gpgpu(?: --include-dkms)?$/.test(argv.join(' ')))
    return err('ubuntu-drivers: the simulator has no such command\n', 2)
  // As `get_kernel_update_warning` in ubuntu-drivers-common.
  if (host.kernelNeedsDkms && !argv.includes('--include-dkms'))
    return out('Your running kernel requires DKMS modules\n')
  const drivers = UBUNTU_BRANCHES.filter((branch) => host.gpus.some(({ lastBranch }) => branch <= lastBranch)).flatMap(
    (branch) => [`${branch}-server`, `${branch}`],
  )
  return out(
    drivers
      .map((name) => `nvidia-driver-${name}, (kernel modules provided by linux-modules-nvidia-${name}-generic)\n`)
      .join(''),
  )
}

export const nvidiaPrograms: Readonly<Record<string, Program>> = {
  'nvidia-smi': nvidiaSmi,
  'ubuntu-drivers': ubuntuDrivers,
}
