import type { App } from '../app.ts'
import { type ClusterDocument, type DesiredState, keys } from '../state/documents.ts'
import { updateDocument } from '../state/update-document.ts'
import { type ClusterKey, RECONCILE_CLUSTER, scheduleRepair } from './cluster-tasks.ts'
import { scheduleTask } from './task.ts'

/**
 * Gives up on a merged spec that keeps crashing the app. No task reads it until the next merge or `/slipway plan`, and
 * its job waits and says why.
 */
export async function markUnplannable(app: App, key: ClusterKey, reason: 'failed' | 'crashed'): Promise<void> {
  if (reason !== 'crashed') return
  await scheduleRepair(app, key.repo, key.cluster)
  const { changed } = await updateDocument<ClusterDocument>(app.store, keys.cluster(key.repo, key.cluster), (current) =>
    current?.wanted && !isUnplannable(current.wanted)
      ? { ...current, wanted: { ...current.wanted, crashed: current.wanted.asked } }
      : undefined,
  )
  if (changed) await scheduleTask(app, RECONCILE_CLUSTER, key)
}

export function isUnplannable({ asked, crashed }: DesiredState): boolean {
  return crashed === asked
}
