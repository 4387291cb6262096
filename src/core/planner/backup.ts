import type { StepId } from '../model/step.ts'
import type { PlanDraft } from '../planning/draft.ts'
import { isMember, type MachineView, type PlanContext } from '../planning/context.ts'
import { apiResponds, hostOutage } from '../model/facts/observations.ts'

/**
 * Takes a backup before a risky change. Does nothing if there is no cluster or the spec has no `backup`.
 * @param reason - Completes the summary: `before the upgrade to 1.36.3`.
 * @param from - The control plane to back up. By default, one that is in the spec.
 * @returns the steps that the risky change must wait for.
 */
export function planSnapshot(
  { spec, facts, machines }: PlanContext,
  draft: PlanDraft,
  reason: string,
  after: readonly StepId[] = [],
  from?: Pick<MachineView, 'target' | 'mark'>,
): readonly StepId[] {
  const members = machines.filter((view) => view.machine.role === 'control-plane' && isMember(view))
  const source =
    from ?? members.find((view) => view.node?.ready === true && hostOutage(view.host) === undefined) ?? members[0]
  if (spec.backup === undefined || !apiResponds(facts) || source === undefined) return []
  const { recipients, keep } = spec.backup.etcd
  const id = `snapshot-etcd/${spec.name}`
  draft.add({
    id,
    step: {
      kind: 'snapshot-etcd',
      target: source.target,
      mark: source.mark,
      cluster: spec.name,
      recipients,
      keep,
      reason,
    },
    after,
    impact: 'nothing',
    summary: `etcd, certificates and keys are backed up ${reason}`,
    uses: [`etcd:${spec.name}`],
  })
  return [id]
}
