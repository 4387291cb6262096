import type { FirewallRule } from '../steps/host.ts'

/** What the spec asks of a machine before it may become a node. */
export interface HostNeeds {
  readonly cores: number
  readonly memoryMiB: number
  /** What the kubelet withholds from pods. The memory includes its eviction threshold. */
  readonly reserved: { readonly milliCpu: number; readonly memoryMiB: number }
  readonly cgroupV2: boolean
  readonly modules: readonly string[]
  /** The kernel parameters that preparation sets. */
  readonly sysctls: readonly string[]
  /** Where the container runtime unpacks images. */
  readonly imageDirectory: string
  /** A directory in the host's own containerd configuration takes the place of `imageDirectory`. */
  readonly inheritsImageDirectory: boolean
  /** With less free space, the kubelet reports disk pressure and admits no pod. */
  readonly freePercent: { readonly images: number; readonly kubelet: number }
  /** Pods get the host's DNS servers even if they are on loopback, where a pod reaches only itself. */
  readonly inheritsLoopbackDns: boolean
  /** Packages that apt would remove to install the container runtime. */
  readonly conflictingPackages: readonly string[]
  /** The TCP ports that Kubernetes listens on. */
  readonly ports: readonly number[]
  /** The traffic that the cluster cannot start without. */
  readonly inbound: readonly FirewallRule[]
  /** The pod CIDR. */
  readonly pods: string
}

export interface HostFirewall {
  readonly name: 'ufw' | 'firewalld' | 'iptables'
  /** The output of `iptables -S`. For firewalld, the default zone and then `firewall-cmd --list-all-zones`. */
  readonly lines: readonly string[]
}

/** What the inspection found on a host. `undefined` means that it could not be read. It never leaves the runner. */
export interface HostInspection {
  /** The host has this cluster's owner marker. Only the cgroups, the clock, the cores and the memory were read. */
  readonly isMember: boolean
  readonly os: { readonly id: string; readonly version: string; readonly arch: string } | undefined
  readonly kernel: string
  /** The container manager, such as `lxc`, if the host is a container. */
  readonly container: string | undefined
  /** What the container withholds: `/dev/kmsg`, and kernel parameters that are read-only. */
  readonly withheld: readonly string[]
  readonly cgroups: { readonly version: 1 | 2; readonly controllers: readonly string[] } | undefined
  /** Positive if the host is ahead of the runner. */
  readonly clockSkewSeconds: number | undefined
  readonly cores: number | undefined
  readonly memoryMiB: number | undefined
  readonly imageStore: { readonly directory: string; readonly fileSystem: string } | undefined
  /** The free space of the file systems for container images and for /var/lib/kubelet. */
  readonly freePercent: { readonly images: number; readonly kubelet: number } | undefined
  /** The resolv.conf that the kubelet would read. */
  readonly resolver: { readonly file: string; readonly nameservers: readonly string[] } | undefined
  readonly zfsVersion: string | undefined
  readonly missingModules: readonly string[]
  readonly conflictingPackages: readonly string[] | undefined
  readonly listeningPorts: readonly number[] | undefined
  readonly firewalls: readonly HostFirewall[] | undefined
  /** The name of another Kubernetes installation, such as `MicroK8s`. */
  readonly otherKubernetes: string | undefined
}

export interface UnmetRequirement {
  readonly code: string
  readonly what: string
  readonly remedy: string
}

/** The result of inspecting a host that has not joined. */
export interface RequirementFacts {
  /** Identifies the host and its needs. The result says nothing about a spec that gives another digest. */
  readonly digest: string
  readonly unmet: readonly UnmetRequirement[]
}
