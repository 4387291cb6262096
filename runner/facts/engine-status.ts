import type { EngineStatus } from '../../src/core/model/facts.ts'
import { componentsOf } from '../../templates/components/index.ts'
import type { KubeApi } from '../clients/kube-api.ts'
import type { Lan } from '../clients/lan.ts'

/** How far the cluster's engine has got, by its own objects. One that cannot be read counts as not there. */
export async function engineStatus({ engine, spec }: Lan, kube: KubeApi): Promise<EngineStatus> {
  const read = async (watched: ReturnType<typeof engine.watched>) =>
    (await Promise.all(watched.map((ref) => kube.get(ref).catch(() => undefined)))).filter(
      (object) => object !== undefined,
    )
  return engine.readStatus(await read(engine.watched(spec)), await read(engine.watchedComponents(componentsOf(spec))))
}
