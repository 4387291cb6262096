import * as z from 'zod'
import type { App } from '../app.ts'
import { ClusterKey } from './cluster-tasks.ts'
import { scheduleTask, type TaskDefinition } from './task.ts'

export const NOTIFY_JOB = { name: 'notify-job', key: z.string() }
/** `suspected` is when the cluster's facts last arrived, if an earlier run found a backup overdue for lack of newer ones. */
export const WATCH_CLUSTER = {
  name: 'watch-cluster',
  key: ClusterKey.extend({ suspected: z.string().exactOptional() }),
}
/** `suspected` is the runner's last request when an earlier run found it offline. */
export const WATCH_RUNNER = {
  name: 'watch-runner',
  key: z.object({ runner: z.string(), suspected: z.string().exactOptional() }),
}

/** Schedules a task that looks for events. Without destinations it does nothing, so the feature costs no writes. */
export async function scheduleWatch<Key>(
  app: Pick<App, 'scheduler' | 'destinations'>,
  task: Pick<TaskDefinition<Key>, 'name' | 'key'>,
  key: NoInfer<Key>,
  notBefore?: string,
): Promise<void> {
  if ((app.destinations?.length ?? 0) > 0) await scheduleTask(app, task, key, notBefore)
}
