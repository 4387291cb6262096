import { byCodeUnit } from '../../src/core/base/order.ts'
import { textAt } from '../../src/core/base/records.ts'
import type { KubeObject } from '../../src/core/model/component.ts'
import type { KubernetesFacts } from '../../src/core/model/facts.ts'
import type { VolumeState } from '../../src/core/volumes/facts.ts'
import { movableVolumes } from '../../src/core/volumes/placement/movable.ts'
import { volumePods } from '../../src/core/volumes/placement/pods.ts'
import type { KubeApi } from '../clients/kube-api.ts'

/** The volumes that can move, and their pods. Present whenever a node has local volumes of any kind. */
export async function localPathFacts(
  kube: KubeApi,
  state: VolumeState,
  nodes: readonly KubeObject[],
): Promise<Pick<KubernetesFacts, 'localPath'>> {
  const volumes = movableVolumes(state)
  if (volumes.length === 0)
    return state.volumes.some(({ node }) => node !== undefined)
      ? { localPath: { volumes, pods: [], newestNodes: [] } }
      : {}
  const [pods, budgets] = await Promise.all([kube.list('v1', 'Pod'), kube.list('policy/v1', 'PodDisruptionBudget')])
  const created = (node: KubeObject): string => `${textAt(node, 'metadata', 'creationTimestamp')} ${node.metadata.name}`
  return {
    localPath: {
      volumes,
      pods: volumePods(volumes, { pods, budgets, volumes: state.volumes }),
      newestNodes: nodes.toSorted((a, b) => byCodeUnit(created(b), created(a))).map(({ metadata }) => metadata.name),
    },
  }
}
