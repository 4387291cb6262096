import type { GitopsEngine } from '../../src/core/model/gitops-engine.ts'
import type { DeployKeyOutcome } from '../../src/core/protocol/wire.ts'
import type { BuiltSpec, ClusterSpec, Egress, ImportedSpec, Machine } from '../../src/core/spec/cluster-spec.ts'
import type { Clock } from '../../src/ports/clock.ts'
import type { EgressValues } from '../../templates/machines/common/egress.ts'
import type { BackupDirectory } from '../state/backup-directory.ts'
import type { Buckets } from '../clients/buckets.ts'
import type { KubeApi } from '../clients/kube-api.ts'
import type { KubeconfigCluster } from '../clients/kubeconfig-file/open.ts'
import type { LanKeys } from '../state/keys.ts'
import type { Connector } from './connector.ts'
import type { Remote } from '../clients/remote.ts'
import type { Sources } from '../clients/sources.ts'
import type { TailnetKey } from '../clients/tailnet-key.ts'
import type { Facts } from '../../src/core/model/facts.ts'
import type { Distribution } from './distribution.ts'
import type { Provider } from './provider.ts'

/** The clients and state that actions use, for one cluster of one repository, whether it is built or imported. */
export type ClusterLan = Lan | ImportedLan

/** The LAN that is opened for a kind of spec. */
export type LanFor<Spec extends ClusterSpec> = Spec extends BuiltSpec ? Lan : ImportedLan

export function hasMachines(lan: ClusterLan): lan is Lan {
  return lan.spec.imported === undefined
}

/** The LAN of a cluster that Slipway builds, with access to its machines. */
export interface Lan extends CommonLan {
  /** With its host names resolved to `hostAddresses`. */
  readonly spec: BuiltSpec
  readonly distribution: Distribution<Lan>
  /** The provider of each kind of machine. */
  readonly providers: Readonly<Record<Machine['kind'], Provider<Lan>>>
  readonly remote: Remote
  /** Control planes that are no longer in the spec but were nodes in the latest facts. See `allControlPlanes`. */
  readonly leavingControlPlanes?: () => readonly Machine[]
  /**
   * The API client for a provider's connection in `runner.yaml`. It is opened on first use and closed with the LAN.
   * @throws Problem `runner.no-connection`
   */
  providerClient<Client>(connector: Connector<Client>, connection: string): Client
  /**
   * The auth key for joining a tailnet. Its file is read on every call.
   * @throws Problem `runner.no-connection`, `tailnet.key-file`
   */
  tailnetKey(connection: string): TailnetKey
  /**
   * The registry logins, CAs and proxy of these connections. Secret. Their files are read on every call.
   * @throws Problem `runner.no-connection`, `egress.*`
   */
  egress(connections: Egress): EgressValues
}

/** The LAN of an imported cluster, which reaches only its Kubernetes API. */
export interface ImportedLan extends CommonLan {
  readonly spec: ImportedSpec
  /** Opens the cluster's kubeconfig. */
  importedConnection(): Promise<KubeconfigCluster>
}

export interface CommonLan extends Pick<Facts, 'hostAddresses' | 'detached'> {
  /** The repository's numeric ID on its forge, or `local`. */
  readonly repository: string
  /** Increases with every lease. Hosts reject a lower fence than they have seen. 0 for read-only access. */
  readonly fence: number
  /** The name that this runner enrolled with. Absent if it works without an app. */
  readonly runner?: string | undefined
  /**
   * A Kubernetes client with the admin credentials from the keystore, or with an imported cluster's kubeconfig.
   * @param server - Another URL of the same cluster, if Slipway built it.
   * @throws Problem `kube.no-credentials` if none are stored.
   */
  kube(server?: string): Promise<KubeApi>
  readonly sources: Sources
  readonly keys: LanKeys
  readonly backups: BackupDirectory
  /** The directory that backups are copied to, if `runner.yaml` names one. */
  readonly backupCopies?: string | undefined
  readonly buckets: Buckets
  readonly engine: GitopsEngine<ClusterSpec['gitops']['engine']>
  readonly forge: {
    /** Registers a read-only deploy key, and returns once the forge has it, unless the user must add it. */
    registerDeployKey(title: string, publicKey: string): Promise<DeployKeyOutcome>
    /** Removes the deploy key with this fingerprint, if it was registered for this cluster. */
    removeDeployKey(fingerprint: string): Promise<DeployKeyOutcome>
    /**
     * Lists the repository's branches with the current, next or previous deploy key. The server's host key is pinned.
     * @throws Problem `git.refused` if the key is rejected, `git.unreachable` if the server does not respond.
     */
    probeDeployKey(which?: 'next' | 'old'): Promise<void>
  }
  readonly clock: Clock
}
