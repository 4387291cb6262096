import type { StepId } from '../model/step.ts'
import type { PlanDraft } from '../planning/draft.ts'
import { listNames } from '../base/name-list.ts'
import { isMember, type MachineView, type PlanContext } from '../planning/context.ts'
import { isInThisCluster } from '../model/membership.ts'
import { apiOutage } from '../model/facts/observations.ts'
import { ifPresent } from '../base/observed.ts'

const MAX_LISTED_PACKAGES = 3

/**
 * True if the machine lacks updates that the spec asks for, or has not been checked yet. A member is skipped while it
 * is unreachable or its apt fails.
 */
export function needsOsUpdates({ spec }: PlanContext, view: MachineView): boolean {
  const { osPackages } = spec.upgrades
  const { host, skipped } = view
  if (osPackages === undefined || skipped || (isMember(view) && host.state !== 'present')) return false
  const observed = ifPresent(host)?.updates
  if (observed?.which !== osPackages || observed.packages.length > 0) return true
  // Without the security archive the step would fail, after the node was drained.
  return observed.restart === true && observed.unknown !== true
}

/**
 * New machines are updated before they join, while they run no pods. A host with the cluster's files is not new, even
 * if its Node is not visible: it runs pods and may be an etcd member.
 */
export function planInitialUpdates(context: PlanContext, draft: PlanDraft): void {
  if (apiOutage(context.facts) !== undefined) return
  for (const view of context.machines) {
    const isNew = !isMember(view) && !isInThisCluster(ifPresent(view.host))
    if (isNew && needsOsUpdates(context, view)) planOsUpdates(context, draft, view, [])
  }
}

/** Preparing a machine turns its automatic updates off, so a plan that adds one warns if nothing replaces them. */
export function updatesOffNotes({ spec, facts, machines }: PlanContext): readonly string[] {
  const addsMachines =
    apiOutage(facts) === undefined &&
    machines.some((view) => !isMember(view) && !view.skipped && view.machine.workstation !== true)
  if (spec.upgrades.osPackages !== undefined || spec.upgrades.unattended === true || !addsMachines) return []
  return [
    'Machines get no OS security updates, because Slipway turns automatic updates off; set `spec.upgrades.osPackages: security` to include them in plans',
  ]
}

/** Lists the machines whose pending updates could not be read. */
export function unknownUpdateNotes({ spec, machines }: PlanContext): readonly string[] {
  const names = machines
    .filter(({ host }) => ifPresent(host)?.updates?.unknown === true)
    .map(({ machine }) => machine.name)
  if (spec.upgrades.osPackages === undefined || names.length === 0) return []
  return [
    `Cannot list pending updates on ${listNames(names)}, so security fixes may be missing. Check the warnings and errors of \`apt-get update\` and \`apt-get --simulate upgrade\` there`,
  ]
}

/** @param after - Steps to wait for, in addition to the machine's previous step. */
export function planOsUpdates(
  context: PlanContext,
  draft: PlanDraft,
  view: MachineView,
  after: readonly StepId[],
): void {
  const { spec } = context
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
      ...(view.unverified ? { onlyNew: true } : {}),
    },
    after,
    machine: machine.name,
    // Whether an update needs a reboot is known only after it is installed.
    impact: member || view.presence === 'preexisting' ? 'reboot' : 'nothing',
    summary: describeUpdates(which, view),
    uses: machine.role === 'control-plane' ? [`etcd:${spec.name}`] : [],
  })
}

/** The result must read well after "drained for". */
function describeUpdates(which: 'security' | 'all', { host }: MachineView): string {
  const kind = which === 'security' ? 'security updates' : 'updates'
  const observed = ifPresent(host)?.updates
  if (observed?.which !== which) return `pending ${kind}, if any`
  const { packages } = observed
  if (packages.length === 0) return 'a reboot required by installed updates'
  return `${packages.length} ${packages.length === 1 ? kind.replace(/s$/, '') : kind}: ${listNames(packages, MAX_LISTED_PACKAGES)}`
}
