import type { StepId } from '../model/step.ts'
import type { PlanDraft } from './draft.ts'
import { listNames } from './name-list.ts'
import { isMember, isUnknown, type MachineView, type PlanContext } from './context.ts'

/** Packages that a summary names. */
const MAX_PACKAGES = 3

/**
 * Whether a machine lacks updates that the spec wants, or nobody has looked yet. A member that does not answer, or whose
 * apt does not, is left for another time.
 */
export function needsOsUpdates({ spec }: PlanContext, view: MachineView): boolean {
  const { osPackages } = spec.upgrades
  const { host, skipped } = view
  if (osPackages === undefined || skipped || (isMember(view) && host?.reachable !== true)) return false
  const seen = host?.updates
  return seen?.which !== osPackages || seen.packages.length > 0 || seen.restart === true
}

/**
 * A machine joins with its updates installed, while no pod is on it. One with files of the cluster is a member although
 * nobody sees its Node: its pods run, and it has a say in etcd.
 */
export function planFirstUpdates(situation: PlanContext, draft: PlanDraft): void {
  if (situation.facts.apiSilent === true) return
  for (const view of situation.machines) {
    const isNew = !isMember(view) && view.host?.kubeadm !== 'this-cluster'
    if (isNew && needsOsUpdates(situation, view)) updatePackages(situation, draft, view, [])
  }
}

/** Preparing a machine turns its automatic updates off, so a plan that adds one warns if nothing replaces them. */
export function updatesOffNotes({ spec, facts, machines }: PlanContext): readonly string[] {
  const addsMachines = facts.apiSilent !== true && machines.some((view) => !isMember(view) && !view.skipped)
  if (spec.upgrades.osPackages !== undefined || !addsMachines) return []
  return [
    'Machines get no OS security updates, because Slipway turns automatic updates off; set `spec.upgrades.osPackages: security` to include them in plans',
  ]
}

/** Machines of which nobody knows what waits. */
export function updateNotes({ spec, machines }: PlanContext): readonly string[] {
  const names = machines.filter(({ host }) => host?.updates?.unknown === true).map(({ machine }) => machine.name)
  if (spec.upgrades.osPackages === undefined || names.length === 0) return []
  return [
    `apt does not tell which updates wait on ${listNames(names)}: see \`apt-get update\` and \`apt-get --simulate upgrade\` there`,
  ]
}

/** @param after - Steps that it waits for beside the one before it on the same machine. */
export function updatePackages(
  situation: PlanContext,
  draft: PlanDraft,
  view: MachineView,
  after: readonly StepId[],
): void {
  const { spec } = situation
  const { machine, target, mark } = view
  const which = spec.upgrades.osPackages
  if (which === undefined) return
  const member = isMember(view)
  draft.add({
    id: `update-packages/${machine.name}`,
    step: {
      kind: 'update-packages',
      target,
      mark,
      which,
      ...(isUnknown(situation, view) ? { onlyNew: true } : {}),
    },
    after,
    machine: machine.name,
    // Which update needs a restart is known when it is installed.
    impact: member || machine.kind === 'host' ? 'reboot' : 'nothing',
    summary: summaryOf(which, view),
    uses: machine.role === 'control-plane' ? [`etcd:${spec.name}`] : [],
  })
}

/** Fits after `drained for`. */
function summaryOf(which: 'security' | 'all', { host }: MachineView): string {
  const kind = which === 'security' ? 'security updates' : 'updates'
  const seen = host?.updates
  if (seen?.which !== which) return `${kind}, where any wait`
  const { packages } = seen
  if (packages.length === 0) return 'a restart that installed updates ask for'
  return `${packages.length} ${packages.length === 1 ? kind.replace(/s$/, '') : kind}: ${listNames(packages, MAX_PACKAGES)}`
}
