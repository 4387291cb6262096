import { backupState, describeBackup } from '../../core/model/backup-state.ts'
import { bundle, type BundleChange, emptyAppsWarning } from '../../core/model/bundle.ts'
import { describeKeyType } from '../../core/rotation/key-type.ts'
import { disruptsNodes, describeWindow } from '../../core/policy/maintenance-window.ts'
import type { StepDurations } from '../../core/planner/step-durations.ts'
import { stricter, whyMergeWaits } from '../../core/policy/policy.ts'
import { fit } from '../../core/report/fit.ts'
import { pullRequestPrefix } from '../../core/report/pull-request-prefix.ts'
import { type Next, reportPlan } from '../../core/report/plan.ts'
import type { PullRequest } from '../../ports/forge.ts'
import type { Derived } from '../repository/derive-cluster.ts'
import type { KeyTypeMismatch } from '../rotation/deploy-key-records.ts'
import type { LoadedPolicy } from '../repository/policy.ts'

/** One cluster that a pull touches. */
export type AffectedCluster = { readonly cluster: string } & (
  | {
      readonly kind: 'planned'
      readonly derived: Derived
      /** What steps took at this cluster before; nothing for a pull from a fork. */
      readonly pace: StepDurations
      /** The deploy key in use is of another kind than the spec asks for. */
      readonly otherKeyType?: KeyTypeMismatch
      /** What the pull does to the bundle, from where it parted from the default branch. */
      readonly bundleChanges: readonly BundleChange[]
      /** Bundle files that its head still lacks. */
      readonly missing: readonly BundleChange[]
      /** The folder of the user's own manifests, when there is nothing in it. */
      readonly emptyApps?: string
      /** What is to be said of credentials of its components that the pull does not bring. */
      readonly unsealed?: string
      /** What is to be said of sealed files whose component goes. */
      readonly leftSealed?: string
      /** What is to be said of storage classes that Kubernetes does not change as the pull asks. */
      readonly changedClasses?: string
      /** Branch whose newer changes to the cluster file are planned with those of the pull. */
      readonly mergedWith?: string
    }
  | { readonly kind: 'removed' }
)

/** The plan comment of a pull, from what was derived and what the policy says of it. */
export function planComment(input: {
  readonly pull: PullRequest
  readonly clusters: readonly AffectedCluster[]
  /** Markdown about sealed files and the policy, and why nothing was planned: empty when there is nothing to say. */
  readonly first: string
  readonly rules: LoadedPolicy
  /** The policy that the pull would bring, where it changes it: its plans are held to both. */
  readonly brought: LoadedPolicy | undefined
  /** Commit that brought the bundle onto the pull's branch. */
  readonly bundleCommit: string | undefined
  readonly docsUrl: string | undefined
  readonly limit: number
  /** Epoch milliseconds. */
  readonly now: number
}): string {
  const { pull, rules, brought, bundleCommit, docsUrl, now, first } = input
  if (input.clusters.length === 0 && first !== '') {
    return fit(cuttable(`${first}\n<sub>commit \`${pull.head.slice(0, 7)}\`</sub>\n`), input.limit)
  }
  if (input.clusters.length === 0) {
    return `This pull touches no cluster any more.\n\n<sub>commit \`${pull.head.slice(0, 7)}\`</sub>\n`
  }
  const clusters = input.clusters.map((entry) => {
    const { cluster } = entry
    if (entry.kind === 'removed') return { cluster, problems: [], removed: true, next: { kind: 'merge' } as const }
    const { derived, bundleChanges, pace, mergedWith } = entry
    const { plan, facts, spec, bundle: wanted } = derived
    return {
      cluster,
      problems: derived.problems,
      ...(plan && { plan }),
      pace,
      ...(facts && { facts: { takenAt: facts.facts.takenAt, runner: facts.runner } }),
      ...(spec &&
        wanted && {
          bundle: {
            engine: spec.gitops.engine,
            changes: bundleChanges,
            files: bundle(
              Object.fromEntries(
                bundleChanges.flatMap(({ path }) => (wanted.has(path) ? [[path, wanted.get(path)!]] : [])),
              ),
            ),
            ...(bundleCommit !== undefined && { commit: bundleCommit }),
          },
        }),
      ...warningsOf(entry),
      ...(mergedWith !== undefined && { mergedWith }),
      next: nextOf(pull, rules, brought, derived),
    }
  })
  const plan = (limit: number): string =>
    reportPlan({
      clusters,
      commit: pull.head,
      prefix: pullRequestPrefix(pull.repo.forge),
      now,
      ...(docsUrl !== undefined && { docsUrl }),
      limit,
    })
  if (first === '') return plan(input.limit)
  // A leak comes before everything else, and gets up to half of the room.
  const kept = fit(cuttable(first), Math.floor(input.limit / 2))
  return `${kept}\n---\n\n${plan(input.limit - kept.length - SEPARATOR_CHARACTERS)}`
}

/** As it is, else with each item of a list as a paragraph: a text that is too long is cut between paragraphs. */
function cuttable(text: string): readonly (() => string)[] {
  return [() => text, () => text.replaceAll('\n- ', '\n\n- ')]
}

const SEPARATOR_CHARACTERS = '\n---\n\n'.length

/** A backup that is late is no matter of this plan, nor is a key of another kind, but its reader is the one to be told. */
function warningsOf({
  derived: { cluster, spec, facts },
  otherKeyType,
  emptyApps,
  unsealed,
  leftSealed,
  changedClasses,
}: Extract<AffectedCluster, { readonly kind: 'planned' }>): { readonly warnings?: readonly string[] } {
  const state = spec === undefined || facts === undefined ? undefined : backupState(spec, facts.facts)
  const warnings = [
    ...(emptyApps === undefined ? [] : [emptyAppsWarning(emptyApps)]),
    ...(unsealed === undefined ? [] : [unsealed]),
    ...(leftSealed === undefined ? [] : [leftSealed]),
    ...(changedClasses === undefined ? [] : [changedClasses]),
    ...(state !== undefined && (state.overdue || state.uncopied) ? [describeBackup(state)] : []),
    ...(otherKeyType === undefined
      ? []
      : [
          `The deploy key stays ${describeKeyType(otherKeyType.present)} until it is replaced; comment \`/slipway rotate keys ${cluster}\` after the merge for one of ${describeKeyType(otherKeyType.wanted)}`,
        ]),
  ]
  return warnings.length === 0 ? {} : { warnings }
}

function nextOf(
  pull: PullRequest,
  { policy }: LoadedPolicy,
  brought: LoadedPolicy | undefined,
  { plan, spec, facts }: Derived,
): Next {
  if (pull.fork) return { kind: 'fork' }
  if (!policy) return { kind: 'blocked', why: 'The policy on the default branch cannot be read, so nothing is allowed' }
  if (!plan) return { kind: 'merge' }
  const rules = brought?.policy ? stricter(policy, brought.policy) : policy
  if (plan.destroys.length > 0 && !rules.destroy.allowed) {
    return { kind: 'blocked', why: 'The policy allows no destruction' }
  }
  const why = whyMergeWaits(rules, plan)
  if (why !== undefined) return { kind: 'merge-then-apply', why }
  const window = facts && disruptsNodes(plan, facts.facts) ? spec?.upgrades.window : undefined
  return { kind: 'merge', ...(window && { window: describeWindow(window) }) }
}
