import type { FetchRequest } from '../../../src/core/model/gitops-engine.ts'
import { monotonicNow } from '../../../src/ports/clock.ts'
import { componentsOf } from '../../../templates/components/index.ts'
import type { KubeApi } from '../../clients/kube-api.ts'
import type { ClusterLan } from '../../lan/lan.ts'
import { pending, waitFor } from '../../clients/wait-for.ts'

/** Longer than a fetch takes. A fetch that hangs is not awaited beyond this. */
const PENDING_TIMEOUT_MS = 30_000
const POLL_INTERVAL_MS = 200
const SECOND_MS = 1_000

/** Makes the engine, and those of its components that exist, fetch the repository now. */
export async function requestReconcile(
  lan: ClusterLan,
  kube: KubeApi,
  stamp: string,
  signal?: AbortSignal,
): Promise<void> {
  const { engine, spec } = lan
  await sendFetchRequests(engine.requestFetch(spec, stamp), lan, kube, signal)
  const components: FetchRequest[] = []
  for (const request of engine.requestComponentFetches(componentsOf(spec)))
    if ((await kube.get(request.target)) !== undefined) components.push(request)
  await sendFetchRequests(components, lan, kube, signal)
}

/** Retries the components, and the user's manifests, that the engine tried to apply before their CRD or webhook existed. */
export async function requestRetries(lan: ClusterLan, kube: KubeApi, signal: AbortSignal): Promise<void> {
  const { engine, spec, clock } = lan
  if (engine.requestRetries === undefined) return
  const live = await Promise.all(engine.watchedComponents(componentsOf(spec)).map((ref) => kube.get(ref)))
  const existing = live.filter((object) => object !== undefined)
  await sendFetchRequests(engine.requestRetries(existing, String(clock.now())), lan, kube, signal)
}

/** Each requested fetch starts after this call, even if an earlier request is still pending. */
export async function sendFetchRequests(
  requests: readonly FetchRequest[],
  { clock }: Pick<ClusterLan, 'clock'>,
  kube: KubeApi,
  signal?: AbortSignal,
): Promise<void> {
  const deadline = monotonicNow(clock) + PENDING_TIMEOUT_MS
  for (const { target, patch, pendingAnnotation } of requests) {
    const options = { signal, deadline, intervalMs: POLL_INTERVAL_MS, orElse: () => undefined }
    if (pendingAnnotation !== undefined)
      await waitFor(clock, options, async () => {
        const request = (await kube.get(target))?.metadata.annotations?.[pendingAnnotation]
        return request === undefined ? undefined : pending('waiting for the previous fetch')
      })
    if (typeof patch === 'function') {
      const live = await kube.get(target)
      // Controllers write timestamps in whole seconds. Waiting one makes every later timestamp distinguishable.
      await clock.sleep(SECOND_MS, signal)
      await kube.patch(target, patch(live))
    } else await kube.patch(target, patch)
  }
}
