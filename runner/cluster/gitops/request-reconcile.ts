import type { FetchRequest } from '../../../src/core/model/gitops-engine.ts'
import { componentsOf } from '../../../templates/components/index.ts'
import type { KubeApi } from '../../clients/kube-api.ts'
import type { Lan } from '../../clients/lan.ts'

/** More than a look at a repository takes; one that hangs is not waited for. */
const ANSWERED_MS = 30_000
const LOOK_AGAIN_MS = 200
const SECOND_MS = 1_000

/** Asks the engine, and those of its components that are there already, to look at the repository now. */
export async function requestReconcile(lan: Lan, kube: KubeApi, stamp: string, signal?: AbortSignal): Promise<void> {
  const { engine, spec } = lan
  await sendFetchRequests(engine.requestFetch(spec, stamp), lan, kube, signal)
  const components: FetchRequest[] = []
  for (const request of engine.requestComponentFetches(componentsOf(spec)))
    if ((await kube.get(request.target)) !== undefined) components.push(request)
  await sendFetchRequests(components, lan, kube, signal)
}

/** Each look that is asked for here begins after the call, whatever was asked for before. */
export async function sendFetchRequests(
  requests: readonly FetchRequest[],
  { clock }: Pick<Lan, 'clock'>,
  kube: KubeApi,
  signal?: AbortSignal,
): Promise<void> {
  const until = clock.now() + ANSWERED_MS
  for (const { target, patch, pendingAnnotation } of requests) {
    const stands = async (): Promise<boolean> =>
      pendingAnnotation !== undefined &&
      (await kube.get(target))?.metadata.annotations?.[pendingAnnotation] !== undefined
    while ((await stands()) && clock.now() < until) await clock.sleep(LOOK_AGAIN_MS, signal)
    if (typeof patch === 'function') {
      const live = await kube.get(target)
      // Whatever a controller does from now on has a later time: it writes whole seconds.
      await clock.sleep(SECOND_MS, signal)
      await kube.patch(target, patch(live))
    } else await kube.patch(target, patch)
  }
}
