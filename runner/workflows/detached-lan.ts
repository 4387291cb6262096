import type { Instant } from '../../src/core/base/instant.ts'
import { detachedProblem } from '../../src/core/model/detached.ts'
import { type ClusterLan, type CommonLan, hasMachines } from '../lan/lan.ts'

/**
 * The LAN of a detached cluster: the runner's own state stays readable, and every client refuses. Nothing of `lan` is
 * spread, so a new member is either left out or does not compile until it is listed here.
 */
export function detachedLan(lan: ClusterLan, since: Instant): ClusterLan {
  const refuse = (): never => {
    throw detachedProblem(lan.spec.name, since)
  }
  const reject = async (): Promise<never> => refuse()
  const { repository, hostAddresses, fence, runner, keys, backups, backupCopies, engine, clock } = lan
  const common: CommonLan = {
    detached: { since },
    repository,
    ...(hostAddresses && { hostAddresses }),
    fence,
    runner,
    keys,
    backups,
    backupCopies,
    engine,
    clock,
    kube: reject,
    sources: { objects: reject },
    buckets: { put: reject },
    forge: { registerDeployKey: reject, removeDeployKey: reject, probeDeployKey: reject },
  }
  if (!hasMachines(lan)) return { ...common, spec: lan.spec, importedConnection: reject }
  return {
    ...common,
    spec: lan.spec,
    // These hold no client. They act through the LAN that they are given.
    distribution: lan.distribution,
    providers: lan.providers,
    remote: {
      run: reject,
      download: refuse,
      upload: reject,
      pipe: reject,
      userSession: reject,
      sshConnection: reject,
      offeredHostKey: reject,
      isAddressInUse: reject,
      close: () => lan.remote.close(),
    },
    providerClient: refuse,
    tailnetKey: refuse,
    egress: refuse,
  }
}
