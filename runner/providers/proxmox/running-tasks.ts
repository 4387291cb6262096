import { isRecord } from '../../../src/core/model/conditions.ts'
import type { ProxmoxApi } from './api.ts'

/**
 * Whether such a task is at work on a node. The node is asked, since the list of the whole cluster shows a token none of
 * its own tasks, unless it has Sys.Audit on /.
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
 * Whether Proxmox may be making a VM now that nobody is shown yet: it comes into its pool at the end.
 * @param template - What it is copied from: a copy's task has the template's id.
 */
export async function isCreatingVm(api: ProxmoxApi, node: string, vmid: number, template?: number): Promise<boolean> {
  if (template === undefined) return isTaskRunning(api, node, 'qmcreate', String(vmid))
  const source = await api.findVm(template)
  return source !== undefined && isTaskRunning(api, source.node, 'qmclone', String(template))
}
