// What a machine must meet to become a node. The facts, the plan, `doctor` and the run all use this list.
import type { HostInspection, HostNeeds, UnmetRequirement } from '../../model/facts/host-requirements.ts'
import { blockingFirewall } from './firewall.ts'
import { unsupportedPlatform } from './platform.ts'

/** `unknown`: what the requirement depends on could not be read. */
type Verdict = UnmetRequirement | 'unknown' | undefined

interface Requirement {
  /** Completes "cannot read …". */
  readonly subject: string
  /** Also checked before a member is prepared again, because its kubelet would not come back. No plan fails on that. */
  readonly alsoForMembers?: true
  readonly check: (host: HostInspection, needs: HostNeeds, name: string) => Verdict
}

/** New certificates are backdated by five minutes. */
const MAX_CLOCK_SKEW_SECONDS = 300
const CONTROLLERS = ['cpu', 'cpuset', 'pids']
/** File systems that overlayfs does not accept as its upper layer. */
const WITHOUT_OVERLAY = /^(overlay|aufs|ecryptfs|nfs4?|cifs|smb3|9p|vfat|exfat|ntfs3?|fuseblk|squashfs)$/
/** OpenZFS supports overlayfs since 2.2. */
const ZFS_WITHOUT_OVERLAY = /^([01]\.|2\.[01]\.)/
/** Addresses at which a pod would reach itself. */
const LOOPBACK = /^((::ffff:)?127\.|0\.0\.0\.0$|[0:]+:0*1?(%|$))/i
/** The kubelet passes on no more than these. */
const MAX_NAMESERVERS = 3

const REQUIREMENTS: readonly Requirement[] = [
  { subject: 'the container settings', check: checkContainer },
  { subject: 'the cgroups', check: checkCgroups, alsoForMembers: true },
  { subject: 'the clock', check: checkClock, alsoForMembers: true },
  { subject: 'the memory and cores', check: checkSize },
  { subject: 'the memory and cores', check: checkReservation, alsoForMembers: true },
  { subject: 'the file system for container images', check: checkImageStore },
  { subject: 'the free disk space', check: checkFreeSpace },
  { subject: '/etc/resolv.conf', check: checkResolver },
  { subject: 'the kernel modules', check: checkModules },
  { subject: 'the installed packages', check: checkOtherRuntimes },
  { subject: 'the listening ports', check: checkPorts },
  { subject: 'the firewall rules', check: checkFirewalls },
]

/** If one of these is unmet, the other findings would be its consequences. */
const PRECONDITIONS: readonly Requirement[] = [
  { subject: 'the Kubernetes files', check: checkOtherKubernetes },
  { subject: 'the operating system', check: ({ os }, _, name) => (os ? unsupportedPlatform(name, os) : 'unknown') },
]

/**
 * The requirements that a host does not meet. One that could not be checked counts as unmet. The result holds no
 * changing figure and nothing about the host beyond what is unmet, so it can be stored and published.
 */
export function unmetRequirements(name: string, host: HostInspection, needs: HostNeeds): readonly UnmetRequirement[] {
  const evaluate = (requirements: readonly Requirement[]): readonly UnmetRequirement[] => {
    const verdicts = requirements
      .filter(({ alsoForMembers }) => alsoForMembers === true || !host.isMember)
      .map(({ subject, check }) => ({ subject, verdict: check(host, needs, name) }))
    const unread = new Set(verdicts.filter(({ verdict }) => verdict === 'unknown').map(({ subject }) => subject))
    return [
      ...verdicts.flatMap(({ verdict }) => (verdict === undefined || verdict === 'unknown' ? [] : [verdict])),
      ...[...unread].map((subject) => unreadable(name, subject)),
    ]
  }
  const fundamental = evaluate(PRECONDITIONS)
  return fundamental.length > 0 ? fundamental : evaluate(REQUIREMENTS)
}

function unreadable(name: string, subject: string): UnmetRequirement {
  return {
    code: 'host.look',
    what: `cannot read ${subject} of ${name}`,
    remedy: `Check that root on ${name} can read /proc, /sys and /etc/resolv.conf, and can run df, dpkg-query and the firewall's own command.`,
  }
}

function checkOtherKubernetes({ otherKubernetes }: HostInspection, _: HostNeeds, name: string): Verdict {
  if (otherKubernetes === undefined) return undefined
  return {
    code: 'host.another-cluster',
    what: `${name} belongs to another Kubernetes cluster (${otherKubernetes})`,
    remedy: `Move its workloads, remove ${name} from that cluster and uninstall or reset ${otherKubernetes} on it. Or use another machine.`,
  }
}

function checkContainer({ container, withheld }: HostInspection, _: HostNeeds, name: string): Verdict {
  if (container === undefined || withheld.length === 0) return undefined
  return {
    code: 'host.container',
    what: `${name} is a container (${container}) without access to ${withheld.join(', ')}`,
    remedy:
      'Use a virtual machine. A container must be privileged, with /dev/kmsg and a writable /proc/sys, and then changes the kernel parameters of its host.',
  }
}

function checkCgroups({ cgroups, container, isMember }: HostInspection, needs: HostNeeds, name: string): Verdict {
  if (cgroups === undefined) return 'unknown'
  const delegate = "Delegate it to the container in the container's configuration."
  if (!cgroups.controllers.includes('memory'))
    return {
      code: 'host.memory-cgroup',
      what: `${name}: the kernel's memory cgroup is disabled, and Kubernetes cannot start without it`,
      remedy:
        container === undefined
          ? 'Append `cgroup_memory=1 cgroup_enable=memory` to the kernel command line (on Raspberry Pi OS, the single line of /boot/firmware/cmdline.txt), and reboot.'
          : delegate,
    }
  // A member's kubelet may have been configured by hand to tolerate the rest.
  if (isMember) return undefined
  if (cgroups.version === 1 && needs.cgroupV2)
    return {
      code: 'host.cgroups',
      what: `${name} uses cgroup v1, on which the kubelet of this Kubernetes version does not start`,
      remedy: 'Set `systemd.unified_cgroup_hierarchy=1` on the kernel command line, and reboot.',
    }
  const missing = CONTROLLERS.find((controller) => !cgroups.controllers.includes(controller))
  if (missing === undefined) return undefined
  return {
    code: 'host.cgroups',
    what: `${name}: the kernel's ${missing} cgroup is disabled, and Kubernetes cannot start without it`,
    remedy:
      container === undefined
        ? `Append \`cgroup_enable=${missing}\` to the kernel command line, and reboot.`
        : delegate,
  }
}

function checkClock({ clockSkewSeconds: skew }: HostInspection, _: HostNeeds, name: string): Verdict {
  if (skew === undefined) return 'unknown'
  if (Math.abs(skew) <= MAX_CLOCK_SKEW_SECONDS) return undefined
  return {
    code: 'host.clock',
    what: `the clock of ${name} is more than ${MAX_CLOCK_SKEW_SECONDS / 60} minutes ${skew > 0 ? 'ahead of' : 'behind'} the runner's`,
    remedy:
      'Correct the clock of the machine (`chronyc makestep`) or of the runner. Otherwise certificates would not be valid.',
  }
}

function checkSize({ cores, memoryMiB }: HostInspection, needs: HostNeeds, name: string): Verdict {
  if (cores === undefined || memoryMiB === undefined) return 'unknown'
  const shortages = [
    ...(cores < needs.cores ? [`${needs.cores} CPU cores and has ${cores}`] : []),
    ...(memoryMiB < needs.memoryMiB ? [`${needs.memoryMiB} MiB of memory and has ${memoryMiB} MiB`] : []),
  ]
  if (shortages.length === 0) return undefined
  return {
    code: 'host.too-small',
    what: `as a control plane, ${name} needs ${shortages.join(', and needs ')}`,
    remedy: 'Use a larger machine, make this one a worker, or use K3s for a new cluster.',
  }
}

/** The kubelet does not start if the reservations leave nothing for pods. */
function checkReservation({ cores, memoryMiB }: HostInspection, { reserved }: HostNeeds, name: string): Verdict {
  if (cores === undefined || memoryMiB === undefined) return 'unknown'
  const exhausted = (resource: string, total: string): UnmetRequirement => ({
    code: 'host.reserved',
    what: `${name}: the reserved ${resource} leaves none of its ${total} for pods`,
    remedy: 'Lower `reserved` for this machine, or `kubelet.systemReserved`.',
  })
  if (reserved.milliCpu >= cores * 1000) return exhausted('CPU', `${cores} cores`)
  return reserved.memoryMiB >= memoryMiB ? exhausted('memory', `${memoryMiB} MiB`) : undefined
}

function checkImageStore({ imageStore, zfsVersion }: HostInspection, _: HostNeeds, name: string): Verdict {
  if (imageStore === undefined) return 'unknown'
  const { directory, fileSystem } = imageStore
  const unusable = (kind: string, alternative = ''): UnmetRequirement => ({
    code: 'host.file-system',
    what: `${directory} on ${name} is on ${kind}, which cannot hold the overlayfs that containers need`,
    remedy: `Mount an ext4 or XFS file system at ${directory}${alternative}.`,
  })
  if (fileSystem !== 'zfs') return WITHOUT_OVERLAY.test(fileSystem) ? unusable(fileSystem) : undefined
  if (zfsVersion === undefined) return 'unknown'
  return ZFS_WITHOUT_OVERLAY.test(zfsVersion) ? unusable(`ZFS ${zfsVersion}`, ', or upgrade to ZFS 2.2') : undefined
}

function checkFreeSpace({ freePercent: free, imageStore }: HostInspection, needs: HostNeeds, name: string): Verdict {
  if (free === undefined) return 'unknown'
  const full = (directory: string, percent: number): UnmetRequirement => ({
    code: 'host.disk-space',
    what: `${directory} on ${name} has less than ${percent}% of free disk space, so the kubelet would admit no pod`,
    remedy: 'Delete files or enlarge that file system, and leave a few more GiB for container images.',
  })
  const { images, kubelet } = needs.freePercent
  if (free.images < images) return full(imageStore?.directory ?? needs.imageDirectory, images)
  return free.kubelet < kubelet ? full('/var/lib/kubelet', kubelet) : undefined
}

function checkResolver({ resolver }: HostInspection, needs: HostNeeds, name: string): Verdict {
  if (!needs.inheritsLoopbackDns) return undefined
  if (resolver === undefined) return 'unknown'
  if (!resolver.nameservers.slice(0, MAX_NAMESERVERS).some((address) => LOOPBACK.test(address))) return undefined
  return {
    code: 'host.resolver',
    what: `${resolver.file} on ${name} has a nameserver on loopback, so CoreDNS would forward queries to itself and crash`,
    remedy: `Configure ${name} to use only DNS servers that pods can reach, such as your router. For a DNS server on ${name} itself, use its LAN address.`,
  }
}

function checkModules(host: HostInspection, _: HostNeeds, name: string): Verdict {
  if (host.missingModules.length === 0) return undefined
  const modules = host.missingModules.join(' ')
  return {
    code: 'host.kernel-module',
    what: `the kernel of ${name} (${host.kernel}) has no module ${host.missingModules.join(', ')}`,
    remedy:
      host.container === undefined
        ? `Run \`apt-get install ${modulePackage(host)}\` on ${name}. Reboot if that or an earlier update installed a new kernel.`
        : `${name} is a container: run \`modprobe -a ${modules}\` on its host, and add that to /etc/modules-load.d there.`,
  }
}

function modulePackage({ os, kernel }: HostInspection): string {
  if (os?.id === 'ubuntu') return `linux-modules-extra-${kernel.endsWith('-raspi') ? 'raspi' : kernel}`
  // Raspberry Pi OS has one kernel package for each family of boards. Debian's cloud kernel omits some modules.
  return `linux-image-${/rpi-\w+$/.exec(kernel)?.[0] ?? os?.arch}`
}

function checkOtherRuntimes({ conflictingPackages }: HostInspection, _: HostNeeds, name: string): Verdict {
  if (conflictingPackages === undefined) return 'unknown'
  if (conflictingPackages.length === 0) return undefined
  return {
    code: 'host.removes-others',
    what: `${name}: to install the node's packages, apt would remove ${conflictingPackages.join(' ')}`,
    remedy:
      'Remove that package if it is not needed, or use another machine. You can replace it with `docker-ce`, which uses containerd.io too and keeps your containers.',
  }
}

/** Also finds a running Kubernetes whose files the inspection does not know. */
function checkPorts({ listeningPorts }: HostInspection, needs: HostNeeds, name: string): Verdict {
  if (listeningPorts === undefined) return 'unknown'
  const taken = needs.ports.filter((port) => listeningPorts.includes(port))
  if (taken.length === 0) return undefined
  return {
    code: 'host.port-in-use',
    what: `another Kubernetes or another service on ${name} listens on TCP port ${taken.join(', ')}, which the node needs`,
    remedy: `Find it with \`ss -ltnp\` on ${name} and remove it, or use another machine.`,
  }
}

function checkFirewalls({ firewalls }: HostInspection, needs: HostNeeds, name: string): Verdict {
  if (firewalls === undefined) return 'unknown'
  return firewalls.map((firewall) => blockingFirewall(name, firewall, needs)).find((unmet) => unmet !== undefined)
}
