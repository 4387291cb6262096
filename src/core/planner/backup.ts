import type { StepId } from '../model/step.ts'
import type { PlanDraft } from './draft.ts'
import { isMember, type PlanContext } from './context.ts'

/**
 * A backup before something that could go wrong. Nothing when there is no cluster, or when the spec asks for no backups.
 * @param reason - What follows, as the end of a sentence: `before the upgrade to 1.36.3`.
 * @param after - Steps that have to be done first.
 * @returns what the dangerous steps have to wait for.
 */
export function planSnapshot(
  { spec, facts, machines }: PlanContext,
  draft: PlanDraft,
  reason: string,
  after: readonly StepId[] = [],
): readonly StepId[] {
  const members = machines.filter((view) => view.machine.role === 'control-plane' && isMember(view))
  const source = members.find((view) => view.node?.ready === true && view.host?.reachable !== false) ?? members[0]
  if (spec.backup === undefined || facts.kubernetes === undefined || source === undefined) return []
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
