import type { DiskMount } from '../../settings/extra-disk.ts'
import type { Egress, Reservation, OsUpdatePolicy } from '../../spec/cluster-spec.ts'
import { defineStep } from './definition.ts'

/** How to reach a machine by SSH. */
export interface SshTarget {
  readonly machine: string
  readonly address: string
  readonly port: number
  readonly user: string
  /**
   * The expected host key. `recorded`: Slipway created the machine and recorded its key between boot and first login.
   * No other key is accepted afterwards.
   */
  readonly hostKey: { readonly from: 'spec'; readonly key: string } | { readonly from: 'recorded' }
}

/** A Debian package at an exact version (`1.36.3-1.1`) or, where the version ends in `*`, the newest that matches. */
export interface PinnedPackage {
  readonly name: string
  readonly version?: string
  readonly hold: boolean
}

/** An apt repository in one-line form, with its signing key fetched from `keyUrl`. */
export interface AptRepository {
  readonly name: string
  readonly keyUrl: string
  /** The SHA-256 digests of which the key file must have one. Absent if the key is not pinned. */
  readonly keyDigests?: readonly string[]
  /**
   * e.g. `https://pkgs.k8s.io/core:/stable:/v1.36/deb/ /`; `$os` (`debian`,
   * `ubuntu`), `$codename` and `$arch` are filled in on the host, in `keyUrl` too.
   */
  readonly line: string
}

export interface HostFile {
  readonly path: string
  readonly mode: string
  readonly content: string
  /** Units to restart when the content changed. */
  readonly restarts: readonly string[]
}

/** A binary or archive that the host downloads and verifies against a published checksum list. */
export interface HostDownload {
  readonly path: string
  readonly mode: string
  /** `$arch` (`amd64`, `arm64`) and `$suffix` (empty on amd64, `-arm64` on arm64) are filled in on the host. */
  readonly url: string
  /**
   * URL of a list of `<sha256>  <file>` lines, where the file is the decoded last segment of `url`. Takes the same
   * variables.
   */
  readonly sums: string
  /** Units to restart when the content changed. */
  readonly restarts: readonly string[]
}

/** The container runtime of a host. */
type HostRuntime =
  | {
      readonly kind: 'containerd' | 'crio'
      readonly socket: string
      readonly sandboxImage: string
      readonly registries: Readonly<Record<string, string>>
      /** containerd's directories, if the spec sets them. */
      readonly storageDir?: string
      readonly stateDir?: string
    }
  /** K3s embeds containerd. `version` has the build but no `v`: `1.36.4+k3s1`. */
  | {
      readonly kind: 'k3s'
      readonly role: 'server' | 'agent'
      readonly version: string
      readonly datastore: 'etcd' | 'sqlite'
    }

/** The desired state of a prepared host. The host stores its digest in `/var/lib/slipway/prepared`. */
export interface HostRecipe {
  readonly hostname: string
  readonly repositories: readonly AptRepository[]
  readonly packages: readonly PinnedPackage[]
  /** Absent: none. */
  readonly downloads?: readonly HostDownload[]
  readonly modules: readonly string[]
  readonly sysctls: Readonly<Record<string, string>>
  /** Files of an earlier recipe that this one lacks are removed. */
  readonly files: readonly HostFile[]
  readonly services: readonly { readonly unit: string; readonly state: 'enabled' | 'masked' }[]
  readonly runtime: HostRuntime
  /** The connections whose logins, CAs and proxy the runner adds to the files. `noProxy` is complete. */
  readonly egress?: Egress
  readonly firewall:
    | { readonly kind: 'none' }
    | { readonly kind: 'managed'; readonly rules: readonly (FirewallRule | MarkRule | ProtocolRule)[] }
  /** Resources reserved for the system. Preparation fails on a machine that has no more than this. */
  readonly reserved?: Reservation
  readonly swap: 'off' | 'unchanged'
  /** The host keeps its own name, whatever `hostname` says, and its automatic updates. */
  readonly workstation?: true
  readonly timeSync: boolean
}

/** Accepts an IP protocol that has no ports, such as IP-in-IP (4). */
export interface ProtocolRule {
  readonly ipProtocol: number
  readonly from: readonly string[]
  readonly why: string
}

export interface FirewallRule {
  readonly protocol: 'tcp' | 'udp'
  readonly ports: string
  /** CIDRs; empty: from anywhere. */
  readonly from: readonly string[]
  /** The interface that the traffic must arrive on. Absent: any. */
  readonly interface?: string
  /** Written to the host as the rule's comment and covered by the recipe digest: rewording it changes existing hosts. */
  readonly why: string
}

/** Accepts packets with a mark that a local process set. Packets from outside never carry a mark. */
export interface MarkRule {
  /** `value/mask` */
  readonly mark: string
  /** Written to the host as the rule's comment and covered by the recipe digest: rewording it changes existing hosts. */
  readonly why: string
}

/** Steps that run over SSH and do not need Kubernetes on the machine. */
export const hostSteps = {
  /**
   * Waits until the machine accepts SSH and cloud-init has finished. Records the host key of a machine that Slipway
   * created.
   */
  'await-host': defineStep<{
    readonly target: SshTarget
    readonly vm?: { readonly connection: string; readonly vmid: number; readonly mark: string }
  }>({
    label: ['booting', 'booted'],
    seconds: 45,
    part: 'any',
    role: 'boot',
  }),
  /**
   * Prepares a host for Kubernetes: repositories, packages, kernel settings, container runtime and firewall. Changes
   * only what differs.
   */
  'prepare-host': defineStep<{
    readonly target: SshTarget
    readonly mark: string
    readonly recipe: HostRecipe
    readonly recipeDigest: string
    /** Digests of the same settings under earlier releases. A node that has one of them is left unchanged. */
    readonly earlierDigests?: readonly string[]
    /** Set if a cluster may exist but was not observed. A machine that turns out to be in it is left unchanged. */
    readonly onlyNew?: true
  }>({
    label: ['being prepared', 'prepared'],
    seconds: 100,
    role: 'prepare',
  }),
  /** Mounts additional disks and grows their file systems. A disk is formatted only while it is completely empty. */
  'mount-disks': defineStep<{
    readonly target: SshTarget
    readonly mark: string
    /** Purpose, path and size of each. */
    readonly disks: readonly DiskMount[]
  }>({
    label: ['mounting additional disks', 'additional disks mounted'],
    seconds: 10,
    role: 'configure',
  }),
  /**
   * Installs pending OS updates, then reboots if the kernel changed or the OS requires it. Held packages (Kubernetes
   * and the container runtime) are not updated.
   */
  'update-packages': defineStep<{
    readonly target: SshTarget
    readonly mark: string
    readonly which: OsUpdatePolicy
    /** As in `prepare-host`. */
    readonly onlyNew?: true
  }>({
    label: ['installing OS updates', 'OS updated'],
    seconds: 120,
    role: 'configure',
  }),
  /**
   * Reboots a host if etcd keeps quorum without it, and waits for its kubelet and etcd. Only `slipway node reboot` plans
   * this step.
   */
  'reboot-host': defineStep<{
    readonly target: SshTarget
    readonly mark: string
    /** The kernel's boot ID when the step was planned. The step is done once the host has another. */
    readonly bootId: string
  }>({
    label: ['rebooting', 'rebooted'],
    seconds: 60,
    role: 'configure',
  }),
  /**
   * Installs the NVIDIA driver and the newest kernel that it is built for, disables nouveau, reboots and runs
   * `nvidia-smi`. A working driver is replaced only if `branch` is the number of another branch.
   */
  'install-gpu-driver': defineStep<{
    readonly target: SshTarget
    readonly mark: string
    /** `580`, `latest` or `second-latest`. */
    readonly branch: string
    /** The URL below which NVIDIA's apt repositories for Debian are. */
    readonly cudaRepositories: string
    /** As in `prepare-host`. */
    readonly onlyNew?: true
  }>({
    label: ['installing the GPU driver', 'GPU driver installed'],
    seconds: 300,
    role: 'configure',
  }),
  /** Checks that the host's repositories offer a driver branch, before any node is drained for it. */
  'find-gpu-driver': defineStep<{
    readonly target: SshTarget
    readonly mark: string
    readonly branch: string
    readonly cudaRepositories: string
  }>({
    label: ['looking for the GPU driver', 'GPU driver found'],
    seconds: 15,
    role: 'configure',
  }),
}
