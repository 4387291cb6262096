import { setTimeout as sleep } from 'node:timers/promises'
import { conditionOf } from '../../src/core/model/conditions.ts'
import type { RealEnvironment } from './environment.ts'
import { SERVE } from './traffic.ts'

const KUBECTL = 'kubectl --kubeconfig /etc/kubernetes/admin.conf'
/** Each probe opens its own connection, which costs both ends. The pods' own probes have the same interval. */
const POLL_MS = 1_000

/** Two pods with a disruption budget of one, so a drain must wait for the replacement. */
const SHOP = `apiVersion: apps/v1
kind: Deployment
metadata: { name: shop, namespace: default }
spec:
  replicas: 2
  selector: { matchLabels: { app: shop } }
  template:
    metadata: { labels: { app: shop } }
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: shop
          image: docker.io/library/busybox:1.35.0
          command: [sh, -c, 'echo open > /tmp/index.html; ${SERVE}']
          readinessProbe: { httpGet: { port: 8080 }, periodSeconds: 1 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: shop, namespace: default }
spec: { minAvailable: 1, selector: { matchLabels: { app: shop } } }
`

/** Deploys the sample workload on the machines of this spec. */
export async function deployWorkload(site: RealEnvironment, spec: string): Promise<void> {
  await site.on(
    spec,
    'cp-1',
    `${KUBECTL} apply -f - <<'EOF'\n${SHOP}EOF\n${KUBECTL} rollout status deploy/shop --timeout=100s`,
  )
}

export interface Availability {
  /** The fewest ready pods in any probe. */
  readonly least: number
  readonly looks: number
  /** The longest time without a response from the API, in seconds. */
  readonly silentSeconds: number
}

/**
 * Probes the workload like independent clients. A probe does not wait for an earlier one, which may hang on an API
 * server that has just lost its etcd.
 */
export function watchAvailability(site: RealEnvironment, spec: string): { end(): Promise<Availability> } {
  const stop = new AbortController()
  let least = Number.POSITIVE_INFINITY
  let looks = 0
  let silentMs = 0
  let answered = performance.now()
  const heard = (): void => {
    silentMs = Math.max(silentMs, performance.now() - answered)
    answered = performance.now()
  }
  const look = async (): Promise<void> => {
    const pods = await site.kube(spec, (kube) =>
      kube.list('v1', 'Pod', { namespace: 'default', labelSelector: 'app=shop' }),
    )
    looks += 1
    least = Math.min(least, pods.filter((pod) => conditionOf(pod, 'Ready')?.status === 'True').length)
    heard()
  }
  const going = (async () => {
    const under: Promise<void>[] = []
    while (!stop.signal.aborted) {
      // The next successful probe measures the gap.
      under.push(look().catch(() => undefined))
      await sleep(POLL_MS)
    }
    heard()
    const seen = { least, looks, silentSeconds: Math.round(silentMs / 100) / 10 }
    await Promise.all(under)
    return seen
  })()
  return {
    end() {
      stop.abort()
      return going
    },
  }
}
