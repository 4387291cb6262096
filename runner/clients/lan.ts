import type { GitopsEngine } from '../../src/core/model/gitops-engine.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import type { Clock } from '../../src/ports/clock.ts'
import type { BackupDirectory } from '../backup/backup-directory.ts'
import type { Buckets } from './buckets.ts'
import type { KubeApi } from './kube-api.ts'
import type { LanKeys } from '../state/keys.ts'
import type { Connector } from '../providers/connector.ts'
import type { Remote } from './remote.ts'
import type { Sources } from './sources.ts'
import type { TailnetKey } from './tailnet-key.ts'

/** Everything that actions reach on the LAN, for one cluster of one repository. */
export interface Lan {
  /** Numeric id of the repository at its forge as text, or `local`. */
  readonly repository: string
  readonly spec: ClusterSpec
  /** Rises with every lease; each script on a host refuses a lower one than it has seen. 0 when only looking. */
  readonly fence: number
  /** Name that this runner enrolled with; absent when it only works locally. */
  readonly runner?: string
  readonly remote: Remote
  /**
   * The API client for a provider's connection in `runner.yaml`. It is opened on first use and closed with the LAN.
   * @throws Problem `runner.no-connection`
   */
  providerClient<Client>(connector: Connector<Client>, connection: string): Client
  /**
   * The key with which machines join a tailnet, read anew each time.
   * @throws Problem `runner.no-connection`, `tailnet.key-file`
   */
  tailnetKey(connection: string): TailnetKey
  /**
   * The cluster's API with the administrator's credentials that the keystore holds.
   * @throws Problem `kube.no-credentials` while there are none.
   */
  kube(): Promise<KubeApi>
  readonly sources: Sources
  readonly keys: LanKeys
  readonly backups: BackupDirectory
  readonly buckets: Buckets
  readonly engine: GitopsEngine
  readonly forge: {
    /** Has a public key registered read-only; returns once the forge has it. */
    registerDeployKey(title: string, publicKey: string): Promise<void>
    /** Has the cluster's key with this fingerprint removed, if it is one that was registered for this cluster. */
    removeDeployKey(fingerprint: string): Promise<void>
    /**
     * Asks the repository for its branches with the cluster's deploy key, the one that shall replace it, or the one that
     * it has just replaced; host key pinned.
     * @throws Problem `git.refused` when the key is not let in, `git.unreachable` when nobody says so.
     */
    probeDeployKey(which?: 'next' | 'old'): Promise<void>
  }
  readonly clock: Clock
}
