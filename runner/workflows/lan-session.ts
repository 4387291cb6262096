import type { RunnerConfig } from '../config.ts'
import { fileKeystore } from '../state/keystore.ts'
import type { Lan } from '../clients/lan.ts'
import type { LanAccess } from '../agent/loop.ts'
import { lanAccess } from '../agent/start.ts'
import { Problem } from '../../src/core/model/problem.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { repositoryOfCluster } from '../state/stored-clusters.ts'

/** What work on the network from this machine is given beside the cluster. */
export interface LanSession {
  /** 0 when only looking. */
  readonly fence: number
  /** Id under which the keystore has the cluster; found there when left out. */
  readonly repository?: string
  readonly registerDeployKey?: (title: string, publicKey: string) => Promise<void>
  readonly removeDeployKey?: (fingerprint: string) => Promise<void>
}

/** Opens the way to a cluster's machines, as a `runner.yaml` says, for the time of `work`. */
export async function withLan<T>(
  config: RunnerConfig,
  spec: ClusterSpec,
  session: LanSession,
  work: (lan: Lan, access: LanAccess<Lan>) => Promise<T>,
): Promise<T> {
  const keys = fileKeystore(config.state)
  const access = lanAccess(config, keys)
  await using lan = await access.open({
    repository: session.repository ?? repositoryOfCluster(keys, spec),
    spec,
    fence: session.fence,
    registerDeployKey: session.registerDeployKey ?? noRegistration,
    ...(session.removeDeployKey === undefined ? {} : { removeDeployKey: session.removeDeployKey }),
  })
  return await work(lan, access)
}

async function noRegistration(): Promise<void> {
  throw new Problem({
    code: 'runner.no-job',
    what: 'a deploy key is registered by `slipway apply` only',
    retry: 'never',
  })
}
