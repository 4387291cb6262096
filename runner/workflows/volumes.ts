import type { ReleasedVolume, VolumeFacts } from '../../src/core/model/facts.ts'
import { durationSeconds } from '../../src/core/spec/notation.ts'
import { releasedVolumes, volumeFacts } from '../../src/core/volumes/facts.ts'
import type { Clock } from '../../src/ports/clock.ts'
import type { KubeApi } from '../clients/kube-api.ts'
import { readKubeconfig } from '../clients/kubeconfig.ts'
import { openRoutes } from '../clients/routes.ts'
import { agentSocket } from '../clients/ssh/agent.ts'
import type { Maintenance } from '../cluster/volumes/maintain.ts'
import { readVolumeState } from '../cluster/volumes/state.ts'
import type { RunnerConfig } from '../config.ts'
import { emergencyStop } from '../state/emergency-stop.ts'
import { fileLanKeys } from '../state/file-keys.ts'
import type { Keystore } from '../state/keystore.ts'
import { retentionStart } from '../state/retention-start.ts'
import { noCredentials } from '../state/stored-clusters.ts'

/** A cluster whose admin credentials are in the keystore. */
export interface StoredCluster {
  readonly repository: string
  readonly cluster: string
}

interface Site {
  readonly config: RunnerConfig
  readonly keys: Keystore
  readonly clock: Clock
}

export function isListed({ clusters }: RunnerConfig, cluster: string): boolean {
  return clusters.includes('*') || clusters.includes(cluster)
}

/** The limits of this machine on a pass over the volumes. With the stop file, volumes are protected but not purged. */
export function volumeMaintenance(
  { config, keys, clock }: Site,
  { repository, cluster }: StoredCluster,
  report: (text: string) => void,
): Maintenance {
  return {
    clock,
    report,
    limits() {
      const mayPurge = isListed(config, cluster) && emergencyStop(keys) === undefined
      const minimum = mayPurge ? config.allow.purgeVolumesAfter : undefined
      return {
        restartedAt: retentionStart(keys, repository, cluster, clock.now()),
        purgeAfterMs: minimum === undefined ? undefined : durationSeconds(minimum) * 1_000,
      }
    },
  }
}

/** Connects to a cluster's API without its spec, so that neither Git nor an invalid file can stop the protection. */
export async function openKube(
  { config, keys, clock }: Site,
  { repository, cluster }: StoredCluster,
): Promise<KubeApi & AsyncDisposable> {
  const lanKeys = fileLanKeys(keys, repository, cluster, clock)
  const kubeconfig = lanKeys.kubeconfig()
  if (kubeconfig === undefined) throw noCredentials(keys, cluster)
  const { kubeClient } = await import('../clients/kube-client.ts')
  const { hostname, port } = new URL(readKubeconfig(kubeconfig).server)
  const agent = agentSocket(config)
  const identity = { ...lanKeys, ...(agent === undefined ? {} : { agent }) }
  const routes = await openRoutes(config, { host: hostname, port: port === '' ? 443 : Number(port) }, identity)
  const kube = kubeClient(kubeconfig, routes.kubernetes, clock)
  return {
    ...kube,
    async [Symbol.asyncDispose]() {
      await kube.close()
      await routes.close()
    },
  }
}

/** The facts about a cluster's volumes, and every released volume, of which the facts hold a limited number. */
export async function listVolumes(
  kube: KubeApi,
): Promise<{ readonly facts: VolumeFacts | undefined; readonly released: readonly ReleasedVolume[] }> {
  const state = await readVolumeState(kube)
  const nodes = await kube.list('v1', 'Node')
  return { facts: volumeFacts(state, nodes), released: releasedVolumes(state.volumes, nodes) }
}
