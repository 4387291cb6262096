import {
  type Keystore,
  type MaintenanceRequest,
  readMaintenance,
  storedClusterNames,
  storedSpec,
  vmsOnProxmoxNode,
} from '../../../../runner/index.ts'
import { listNames } from '../../../core/base/name-list.ts'
import { messageOf, type ProblemFields } from '../../../core/base/problem.ts'
import { builtSpec } from '../../../core/spec/built-spec.ts'

/** Warns of this runner's other clusters, which would lose nodes and perhaps quorum when the Proxmox node goes down. */
export async function otherClusterWarnings(
  keys: Keystore,
  request: MaintenanceRequest,
  proxmoxNode: string,
): Promise<readonly ProblemFields[]> {
  const warnings: ProblemFields[] = []
  for (const other of storedClusterNames(keys).filter((name) => name !== request.spec.name)) {
    const remedy = `Before you shut ${proxmoxNode} down, run \`slipway maintenance start ${other} --proxmox-node ${proxmoxNode}\`.`
    const warn = (what: string): void =>
      void warnings.push({ code: 'maintenance.other-cluster', what, remedy, retry: 'never' })
    try {
      const left = await vmsLeftOn(keys, request, other, proxmoxNode)
      if (left.length > 0) warn(`cluster ${other} still has ${listNames(left)} on ${proxmoxNode}`)
    } catch (error) {
      warn(`cluster ${other} may have VMs on ${proxmoxNode}: ${messageOf(error)}`)
    }
  }
  return warnings
}

async function vmsLeftOn(
  keys: Keystore,
  request: MaintenanceRequest,
  cluster: string,
  proxmoxNode: string,
): Promise<readonly string[]> {
  const spec = await storedSpec(keys, cluster)
  if (spec === undefined || spec.lifecycle === 'destroy' || !spec.machines.some(({ kind }) => kind === 'vm')) return []
  const { stopped = [], wereOff = [] } = readMaintenance(keys, cluster) ?? {}
  const names = await vmsOnProxmoxNode({ ...request, spec: builtSpec(spec) }, proxmoxNode)
  return names.filter((name) => !stopped.includes(name) && !wereOff.includes(name))
}
