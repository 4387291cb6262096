import { bareVersion } from '../catalog/kubernetes-version.ts'
import { isMember, type MachineView, type PlanContext } from './context.ts'
import { observeCluster } from '../model/facts/observations.ts'
import { ifPresent } from '../base/observed.ts'

/** True if the node's version differs from the spec or an upgrade was interrupted. */
export function needsUpgrade({ spec, facts }: PlanContext, view: MachineView): boolean {
  const { node, host, machine, skipped } = view
  if (!isMember(view) || skipped || node === undefined) return false
  const desired = spec.kubernetes.version
  const versions = [
    node.kubeletVersion,
    ...(machine.role === 'control-plane' ? [controlPlaneVersion(facts, view)] : []),
  ]
  return ifPresent(host)?.upgrading !== undefined || versions.some((version) => bareVersion(version) !== desired)
}

/** The oldest version among a control plane's API server, scheduler and controller manager. */
export function controlPlaneVersion(facts: PlanContext['facts'], { node }: MachineView): string {
  return node?.controlPlaneVersion ?? ifPresent(observeCluster(facts))?.version ?? ''
}
