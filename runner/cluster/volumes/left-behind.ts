import { listNames } from '../../../src/core/base/name-list.ts'
import { Problem } from '../../../src/core/base/problem.ts'
import { isReady } from '../../../src/core/model/conditions.ts'
import type { ClusterSpec } from '../../../src/core/spec/cluster-spec.ts'
import { isDiscarded, labelOf, movableVolumes } from '../../../src/core/volumes/placement/movable.ts'
import type { KubeApi } from '../../clients/kube-api.ts'
import { getNode } from '../node-mark.ts'
import { readVolumeState } from './state.ts'

/**
 * A volume can be provisioned on a leaving node until it is cordoned, which is long after the plan was checked.
 * @param before - A Node that is down can be removed, because its VM may be gone. A VM that exists still has the data.
 * @throws Problem `volume.left-behind`
 */
export async function assertNoVolumeLeftBehind(
  kube: KubeApi,
  spec: ClusterSpec,
  name: string,
  before: 'remove' | 'destroy' = 'remove',
): Promise<void> {
  if (spec.machines.some((machine) => machine.name === name)) return
  if (before === 'remove' && !isReady(await getNode(kube, name))) return
  const left = movableVolumes(await readVolumeState(kube)).filter((one) => one.node === name && !isDiscarded(spec, one))
  if (left.length === 0) return
  throw new Problem({
    code: 'volume.left-behind',
    what: `${name} was not removed, because it holds volumes that the plan did not move: ${listNames(left.map(labelOf))}`,
    where: name,
    remedy: 'Its data is untouched, and the next plan moves it.',
    next: 'apply',
    retry: 'later',
  })
}
