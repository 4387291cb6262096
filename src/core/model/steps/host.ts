import type { DiskMount } from '../../extra-disk.ts'
import type { Reservation, OsUpdatePolicy } from '../../spec/cluster-spec.ts'

/** How to reach a machine by SSH. */
export interface SshTarget {
  readonly machine: string
  readonly address: string
  readonly port: number
  readonly user: string
  /**
   * The host key that must answer. `recorded`: a machine that this cluster made; its key was recorded between boot and
   * first login, and only that one is accepted later.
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

/** A program or archive that the host fetches itself and checks against a published list of sums. */
export interface HostDownload {
  readonly path: string
  readonly mode: string
  /** `$arch` (`amd64`, `arm64`) and `$suffix` (nothing on amd64, `-arm64` there) are filled in on the host. */
  readonly url: string
  /** List of `<sha256>  <file>` lines; names the file as the last part of `url`, decoded. Filled in likewise. */
  readonly sums: string
  /** Units to restart when the content changed. */
  readonly restarts: readonly string[]
}

/** What runs containers on a host. */
type HostRuntime =
  | {
      readonly kind: 'containerd' | 'crio'
      readonly socket: string
      readonly sandboxImage: string
      readonly registries: Readonly<Record<string, string>>
    }
  /** K3s brings a containerd of its own. `version` is with the build and without `v`: `1.36.4+k3s1`. */
  | {
      readonly kind: 'k3s'
      readonly role: 'server' | 'agent'
      readonly version: string
      readonly datastore: 'etcd' | 'sqlite'
    }

/** Everything that host preparation leaves behind; its digest is kept on the host in `/var/lib/slipway/prepared`. */
export interface HostRecipe {
  readonly hostname: string
  readonly repositories: readonly AptRepository[]
  readonly packages: readonly PinnedPackage[]
  /** Absent: none. */
  readonly downloads?: readonly HostDownload[]
  readonly modules: readonly string[]
  readonly sysctls: Readonly<Record<string, string>>
  /** Its files; what an earlier recipe had and this one has not is removed. */
  readonly files: readonly HostFile[]
  readonly services: readonly { readonly unit: string; readonly state: 'enabled' | 'masked' }[]
  readonly runtime: HostRuntime
  readonly firewall:
    | { readonly kind: 'none' }
    | { readonly kind: 'managed'; readonly rules: readonly (FirewallRule | MarkRule)[] }
  /** Kept from pods; a machine that has not more than that is refused. Absent: nothing. */
  readonly reserved?: Reservation
  readonly swap: 'off'
  readonly timeSync: boolean
}

export interface FirewallRule {
  readonly protocol: 'tcp' | 'udp'
  readonly ports: string
  /** CIDRs; empty: from anywhere. */
  readonly from: readonly string[]
  /** Written to the host as the rule's comment and covered by the recipe digest: rewording it changes existing hosts. */
  readonly why: string
}

/** Lets in what a program on the machine marked for itself; no packet brings a mark from outside. */
export interface MarkRule {
  /** `value/mask` */
  readonly mark: string
  /** Written to the host as the rule's comment and covered by the recipe digest: rewording it changes existing hosts. */
  readonly why: string
}

/** Steps on a machine over SSH that need no Kubernetes there. */
export interface HostSteps {
  /** Waits until SSH answers and cloud-init is done; records the host key of a machine made by this cluster. */
  'await-host': {
    readonly target: SshTarget
    readonly vm?: { readonly connection: string; readonly vmid: number; readonly mark: string }
  }
  /** Makes a host ready for Kubernetes: repositories, packages, kernel settings, container runtime, firewall. Compares first. */
  'prepare-host': {
    readonly target: SshTarget
    readonly mark: string
    readonly recipe: HostRecipe
    readonly recipeDigest: string
    /** Digests of the same settings under earlier releases. A node that has one of them is left unchanged. */
    readonly earlierDigests?: readonly string[]
    /** Planned while nobody saw a cluster that may be there: a machine that turns out to be in it stays as it is. */
    readonly onlyNew?: true
  }
  /**
   * Mounts further disks of a machine and lets their file systems grow. One is formatted while there is nothing at all on it,
   * and never again.
   */
  'mount-disks': {
    readonly target: SshTarget
    readonly mark: string
    /** Purpose, path and size of each. */
    readonly disks: readonly DiskMount[]
  }
  /**
   * Installs the updates of the operating system that wait, then restarts the machine where it has got another kernel or
   * says that it has to start anew. Packages that are held stay: Kubernetes and the container runtime.
   */
  'update-packages': {
    readonly target: SshTarget
    readonly mark: string
    readonly which: OsUpdatePolicy
    /** As in `prepare-host`. */
    readonly onlyNew?: true
  }
}
