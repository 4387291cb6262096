import { isRecord } from '../../../src/core/base/records.ts'
import { monotonicNow } from '../../../src/ports/clock.ts'
import type { ActionContext } from '../../executor/action.ts'
import type { Lan } from '../../lan/lan.ts'
import type { ProxmoxApi, TaskOptions } from './api.ts'

/** Waits for a task until the step's deadline, and passes on its progress and warnings. */
export function taskOptions(lan: Lan, context: ActionContext): TaskOptions {
  return {
    timeoutMs: context.deadline - monotonicNow(lan.clock),
    signal: context.signal,
    progress: (text) => context.progress(text),
    warn: context.warn ?? ((text) => context.progress(text)),
  }
}

/**
 * True if a matching task is running on a node. Queries the node, because the cluster-wide list hides a token's own
 * tasks unless it has Sys.Audit on /.
 * @see PVE/API2/Tasks.pm and PVE/API2/Cluster.pm of pve-manager
 */
export async function isTaskRunning(api: ProxmoxApi, node: string, type: string, id: string): Promise<boolean> {
  const tasks = await api.get(`/nodes/${node}/tasks?source=active&typefilter=${type}`)
  return (
    Array.isArray(tasks) &&
    tasks.some((task: unknown) => isRecord(task) && task['id'] === id && task['endtime'] === undefined)
  )
}

/**
 * True if Proxmox may be creating a VM that is not visible yet. A VM joins its pool only at the end of the task.
 * @param template - The clone's source. A clone task carries the template's ID.
 */
export async function isCreatingVm(api: ProxmoxApi, node: string, vmid: number, template?: number): Promise<boolean> {
  if (template === undefined) return isTaskRunning(api, node, 'qmcreate', String(vmid))
  const source = await api.findVm(template)
  return source !== undefined && isTaskRunning(api, source.node, 'qmclone', String(template))
}
