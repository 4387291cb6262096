import type { SimClock } from '../clock.ts'
import { scaledClock } from '../clock.ts'
import { FaultPlan } from '../faults.ts'
import type { Faults } from '../faults.ts'
import { seeded } from '../random.ts'
import type { ClusterInit, K3sInit, KubeWorld } from './cluster.ts'
import type { LanTable } from './control-plane.ts'
import { SimulatedCluster, withPort } from './control-plane.ts'
import type { GitAccess } from './gitops/checkout.ts'
import type { KubeFault } from './server.ts'

export interface SimKubeOptions {
  readonly lan: LanTable
  readonly clock?: SimClock
  readonly seed?: number
  readonly faults?: Faults<KubeFault>
  /** By default, Git URLs are dialled as they are. */
  readonly gitAccess?: GitAccess
}

/** All clusters on the simulated LAN, with test controls. */
export interface SimKube extends KubeWorld, AsyncDisposable {
  init(input: ClusterInit): Promise<SimulatedCluster>
  initK3s(input: K3sInit): Promise<SimulatedCluster>
  clusterAt(endpoint: string): SimulatedCluster | undefined
  /** In the order of their `kubeadm init`. */
  readonly clusters: readonly SimulatedCluster[]
  setFaults(faults: Faults<KubeFault>): void
  close(): Promise<void>
}

/**
 * Starts the Kubernetes simulator: a real HTTPS API with certificates from `init`, and controllers that run in
 * simulated time.
 */
export function simKube({ lan, clock = scaledClock(), seed = 1, faults = {}, gitAccess }: SimKubeOptions): SimKube {
  const random = seeded(seed)
  const plan = new FaultPlan<KubeFault>(faults, random)
  const clusters: SimulatedCluster[] = []
  const close = async () => {
    await Promise.all(clusters.splice(0).map((cluster) => cluster.close()))
  }
  return {
    clusters,
    async init(input) {
      const known = clusters.findLast(
        ({ authorityPem }) => authorityPem === input.pki?.get('/etc/kubernetes/pki/ca.crt'),
      )
      if (known !== undefined) {
        await known.initAgain(input)
        return known
      }
      const cluster = await SimulatedCluster.init(
        { lan, clock, random, faults: plan, ...(gitAccess === undefined ? {} : { gitAccess }) },
        input,
      )
      clusters.push(cluster)
      return cluster
    },
    async initK3s(input) {
      const known = clusters.findLast(({ authorityPem }) => authorityPem === input.restored?.authority)
      if (known !== undefined) {
        await known.initK3sAgain(input)
        return known
      }
      const cluster = await SimulatedCluster.initK3s(
        { lan, clock, random, faults: plan, ...(gitAccess === undefined ? {} : { gitAccess }) },
        input,
      )
      clusters.push(cluster)
      return cluster
    },
    clusterAt: (endpoint) => clusters.findLast((cluster) => cluster.endpoints().includes(withPort(endpoint))),
    setFaults: (next) => plan.set(next),
    close,
    [Symbol.asyncDispose]: close,
  }
}
