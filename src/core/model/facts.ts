import type { Addon } from '../catalog/catalog.ts'
import type { EngineName, Role, OsUpdatePolicy } from '../spec/cluster-spec.ts'

/** UTC, ISO 8601 with milliseconds: `2026-11-21T12:00:00.000Z`. */
export type Instant = string

/**
 * What a runner last saw of one cluster: allow-listed fields only, no counters, no usage, nothing secret. Absent
 * members were not looked at or not there; `machines` holds every machine of the spec that was looked at.
 */
export interface Facts {
  readonly cluster: string
  readonly takenAt: Instant
  readonly runner: string
  readonly machines: Readonly<Record<string, MachineFacts>>
  /** Images per `connection/node/storage`: the file names there. */
  readonly images: Readonly<Record<string, readonly string[]>>
  /**
   * PCI devices that can be passed through and nobody has, per `connection/node`: their number by resource mapping, 0 where
   * others have them all. Looked for where the spec passes any through.
   */
  readonly devices?: Readonly<Record<string, Readonly<Record<string, number>>>>
  /** The VM templates that the spec names, by `connection/vmid`. */
  readonly templates?: Readonly<Record<string, TemplateFacts>>
  /** Why a provider could not be read, by connection. */
  readonly providerErrors?: Readonly<Record<string, string>>
  /** VMs that carry this cluster's mark but are not in the spec. */
  readonly strays: readonly {
    readonly connection: string
    readonly node: string
    readonly vmid: number
    readonly name: string
    readonly disks: readonly DiskFacts[]
  }[]
  readonly kubernetes?: KubernetesFacts
  /** There is or was a cluster, and its API did not answer, or nobody here has credentials for it: `kubernetes` is absent. */
  readonly apiSilent?: true
  /** With `apiSilent`: what the cluster ran when its API last responded. */
  readonly lastVersions?: RunningVersions
  readonly gitops?: GitopsFacts
  /** Sealed backups on the runner; absent when none is wanted. */
  readonly backup?: BackupFacts
  /** First seen SHA-256 of fetched manifests and charts, by URL: pinned on first use. */
  readonly artifacts: Readonly<Record<string, string>>
}

/** Exact versions without `v`, of Kubernetes and of each installed CNI or engine. */
export type RunningVersions = { readonly [Name in 'kubernetes' | Addon]?: string }

export interface TemplateFacts {
  readonly node: string
  /** Storages that hold its drives. */
  readonly storages: readonly string[]
  /** All storages of the Proxmox cluster that are known not to be shared between nodes. */
  readonly localStorages: readonly string[]
}

export interface BackupFacts {
  readonly kept: number
  /** Of the sealed file. */
  readonly newest?: { readonly takenAt: Instant; readonly bytes: number; readonly sha256: string }
  /** When the newest one was taken that is in the bucket of the spec as well. */
  readonly copied?: Instant
}

export interface DiskFacts {
  readonly volume: string
  readonly sizeGiB: number
  /** Of a further disk that Slipway gave the machine. */
  readonly purpose?: string
}

/** A further disk that its machine has mounted. */
export interface MountedDisk {
  readonly path: string
  /** Of its file system, which may have to grow after its disk. */
  readonly sizeGiB: number
}

export interface MachineFacts {
  readonly vm?: VmFacts
  readonly host?: HostFacts
  /** The runner is shown no VM of it, and yet one has its id, or the machine answers with its recorded key. */
  readonly hidden?: true
}

export interface VmFacts {
  /** Where it was seen; a pull that takes the machine out of the spec is planned with it. */
  readonly connection?: string
  readonly node: string
  readonly vmid: number
  /** Whose mark its description carries. */
  readonly owner: 'this-cluster' | 'other-cluster' | 'nobody'
  readonly name: string
  readonly cores: number
  readonly memoryMiB: number
  readonly disks: readonly DiskFacts[]
  /** Resource mappings whose PCI devices it has; absent when there are none. */
  readonly passthrough?: readonly string[]
  readonly running: boolean
  readonly locked?: string
}

export interface HostFacts {
  readonly reachable: boolean
  /** Recorded host key that it answered with. */
  readonly hostKey?: string
  /** How it was logged in to; a plan that takes the machine out of the spec needs it. */
  readonly login?: { readonly address: string; readonly port: number; readonly user: string }
  readonly os?: { readonly id: string; readonly version: string; readonly arch: string }
  /** Digest of the recipe that preparation left on the host, `undefined` when it was never prepared. */
  readonly recipeDigest?: string
  /** Which cluster's files are on it, those of kubeadm or of K3s. */
  readonly kubeadm: 'none' | 'this-cluster' | 'another'
  /** Day on which the first certificate ends that kubeadm made for a control plane, or K3s for any node: `2027-11-21`. */
  readonly certificatesUntil?: string
  /** Day on which the first authority of a control plane ends, where that is less than a year away. */
  readonly authoritiesUntil?: string
  /** SHA-256 of the manifest by which kube-vip runs on a control plane that kubeadm made. */
  readonly kubeVip?: string
  /** Where K3s on a server keeps the cluster. */
  readonly datastore?: 'etcd' | 'sqlite'
  /** Whether K3s on a server encrypts Secrets there. */
  readonly secretsEncryption?: boolean
  /** Set on a K3s server without an agent token: its agents join with the server token. */
  readonly sharedK3sToken?: true
  /** Its address in the tailnet that the spec has it join; absent while it is not in. */
  readonly tailnet?: string
  /** Day on which its login to its tailnet ends: `2027-05-20`; absent when it does not, or when it is in none. */
  readonly tailnetUntil?: string
  /** It was on its way into the cluster and did not get there, though a Node may show already. */
  readonly joining?: true
  /** Version, without `v`, of an upgrade that was begun on it and not ended. */
  readonly upgrading?: string
  /** Further disks that it has mounted, by purpose; absent when there are none. */
  readonly disks?: Readonly<Record<string, MountedDisk>>
  /** Updates of its system; looked for where the spec wants them planned. */
  readonly updates?: UpdateFacts
}

/** Updates that wait on a machine. */
export interface UpdateFacts {
  /** Which were looked for. */
  readonly which: OsUpdatePolicy
  /** Installed packages that have a newer version, as apt orders them; a hundred at most. */
  readonly packages: readonly string[]
  /** What was installed before needs a restart that has not been. */
  readonly restart?: true
  /** apt did not tell, or not in time. */
  readonly unknown?: true
}

/** A volume that no other node reaches: a directory or a disk of this one. */
export interface LocalVolume {
  /** Of the PersistentVolume. */
  readonly name: string
  /** Who keeps something there, `postgresql/data-0`; absent when nobody claims it. */
  readonly claim?: string
  /** As Kubernetes writes it, `20Gi`. */
  readonly size?: string
}

export interface NodeFacts {
  readonly ready: boolean
  readonly role: Role
  readonly kubeletVersion: string
  /** The oldest of API server, scheduler and controllers on a control plane; K3s is all of them. */
  readonly controlPlaneVersion?: string
  readonly runtime?: 'containerd' | 'crio'
  readonly address: string
  /** How Flannel takes packets to other nodes, as it notes on its node: `vxlan`, `host-gw`, `wireguard`. */
  readonly flannel?: string
  readonly labels: Readonly<Record<string, string>>
  readonly taints: readonly { readonly key: string; readonly value?: string; readonly effect: string }[]
  readonly unschedulable: boolean
  /** Slipway cordoned it for a drain and has not let pods onto it again. */
  readonly drained?: boolean
  /** It carries our mark: Slipway had it join, or a spec has named it since. */
  readonly ours?: true
  /** Its member of etcd was taken out, or is about to be: the removal of a control plane was begun and has not ended. */
  readonly leaving?: true
  /** Volumes on its own disks, in order of their names; a hundred at most, and absent when there are none. */
  readonly volumes?: readonly LocalVolume[]
  /** Labels and taint keys that Slipway set, from its annotation on the node. */
  readonly managedLabels: readonly string[]
  readonly managedTaints: readonly string[]
}

export interface KubernetesFacts {
  readonly version: string
  readonly nodes: Readonly<Record<string, NodeFacts>>
  /** What it was made with and keeps for its life, as far as it tells. */
  readonly made?: {
    /** The ranges are only the parts of them that are known to be used: K3s writes them nowhere. */
    readonly partly?: true
    readonly pods?: string
    readonly services?: string
    readonly dnsDomain?: string
    /** `10.4.0.10:6443`, as the administrator's credentials have it. */
    readonly endpoint?: string
    /** The network that K3s has inside; another one is a component. */
    readonly cni?: 'flannel'
    /** These do no harm where the spec says something else. Known of kubeadm only. */
    readonly certSANs?: readonly string[]
    readonly maxPods?: number
    readonly featureGates?: Readonly<Record<string, boolean>>
    readonly proxyMode?: string
  }
  /** Version of Cilium, `1.19.3`; absent where there is none, or its image does not tell. */
  readonly cilium?: string
  /** The same for Flannel, unless it is the one embedded in K3s. */
  readonly flannel?: string
  /** Digest of each component that the runner applied, by name. */
  readonly components: Readonly<Record<string, string>>
}

export interface GitopsFacts {
  readonly engine: EngineName
  readonly version?: string
  readonly installedDigest?: string
  readonly pointedDigest?: string
  /** Public half of the deploy key in use (SHA256 fingerprint), and whether the forge has it. */
  readonly deployKey?: { readonly fingerprint: string; readonly registered: boolean }
  /** Public age recipient of the cluster. */
  readonly recipient?: string
  readonly status?: EngineStatus
}

/** How far the engine has got, read from its own objects. */
export interface EngineStatus {
  readonly state: 'ready' | 'progressing' | 'failed' | 'unknown'
  /** Commit that is applied, 40 hexadecimal digits. */
  readonly commit?: string
  /** The engine's own words, shortened; shown escaped. */
  readonly message?: string
}

/** Whether a host is in the cluster, or was on its way in. */
export function isOfCluster({ kubeadm, joining }: HostFacts): boolean {
  return kubeadm === 'this-cluster' || joining === true
}

/** Names of the machines that a cluster has already. */
export function machinesIn({ machines, kubernetes }: Facts): ReadonlySet<string> {
  const made = Object.entries(machines)
    .filter(([, { vm, host }]) => vm?.owner === 'this-cluster' || host?.kubeadm === 'this-cluster')
    .map(([name]) => name)
  return new Set([...made, ...Object.keys(kubernetes?.nodes ?? {})])
}

/** Facts of a cluster that nobody has seen yet. */
export function noFacts(cluster: string): Facts {
  return {
    cluster,
    takenAt: '1970-01-01T00:00:00.000Z',
    runner: '',
    machines: {},
    images: {},
    strays: [],
    artifacts: {},
  }
}
