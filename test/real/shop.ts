import { setTimeout as sleep } from 'node:timers/promises'
import { conditionOf } from '../../src/core/model/conditions.ts'
import type { StorySite } from './story-site.ts'
import { SERVE } from './traffic.ts'

const KUBECTL = 'kubectl --kubeconfig /etc/kubernetes/admin.conf'
/** Each look is a connection of its own, which costs both ends; the pods' own probes come as often. */
const LOOK_MS = 1_000

/** Two pods of which one has to stay: a drain has to wait for its successor. */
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

/** Lets a shop open, on the machines of this spec. */
export async function openShop(site: StorySite, spec: string): Promise<void> {
  await site.on(
    spec,
    'cp-1',
    `${KUBECTL} apply -f - <<'EOF'\n${SHOP}EOF\n${KUBECTL} rollout status deploy/shop --timeout=100s`,
  )
}

export interface ShopSeen {
  /** Least pods that were ready at any look. */
  readonly least: number
  readonly looks: number
  /** Longest time in which no look was answered by the API, in seconds. */
  readonly silentSeconds: number
}

/**
 * Looks at the shop as people from outside do: each comes by himself, and does not wait for one whose request hangs with an
 * API server that has just lost its etcd.
 */
export function watchShop(site: StorySite, spec: string): { end(): Promise<ShopSeen> } {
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
      // The next one that is answered says for how long there was none.
      under.push(look().catch(() => undefined))
      await sleep(LOOK_MS)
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
