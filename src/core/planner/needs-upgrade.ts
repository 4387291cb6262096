import { bareVersion } from '../catalog/kubernetes-version.ts'
import { isMember, type MachineView, type PlanContext } from './context.ts'

/** Whether a member runs another version than the spec wants, or an upgrade of it was begun and not ended. */
export function needsUpgrade({ spec, facts }: PlanContext, view: MachineView): boolean {
  const { node, host, machine, skipped } = view
  if (!isMember(view) || skipped || node === undefined) return false
  const wanted = spec.kubernetes.version
  const parts = [node.kubeletVersion, ...(machine.role === 'control-plane' ? [controlPlaneVersion(facts, view)] : [])]
  return host?.upgrading !== undefined || parts.some((version) => bareVersion(version) !== wanted)
}

/** Version of the API server, scheduler and controllers on a control plane: the oldest of them. */
export function controlPlaneVersion(facts: PlanContext['facts'], { node }: MachineView): string {
  return node?.controlPlaneVersion ?? facts.kubernetes?.version ?? ''
}
