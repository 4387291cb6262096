import { canonical } from '../base/canonical.ts'
import type { Policy } from '../policy/policy.ts'
import { inlineCode } from './escape.ts'
import { type PullRequestPrefix, pullRequestNoun } from './pull-request-prefix.ts'

/** The comment section that lists changes to the policy. Empty if there are none. */
export function reportPolicyChange(before: Policy, after: Policy, prefix: PullRequestPrefix = '#'): string {
  const changes = changedRules(before, after).map(
    ({ rule, old, now }) => `- ${inlineCode(rule)}: ${inlineCode(old)} → ${inlineCode(now)}`,
  )
  if (changes.length === 0) return ''
  return [
    `### This ${pullRequestNoun(prefix)} changes the policy`,
    changes.join('\n'),
    'Its own plans must satisfy both the old and the new policy. Later changes follow only the new one.\n',
  ].join('\n\n')
}

/** One sentence on a repository's first policy. Empty if it only spells out the defaults. */
export function firstPolicyNote(defaults: Policy, policy: Policy): string {
  const settings = changedRules(defaults, policy).map(({ rule, now }) => inlineCode(`${rule}: ${now}`))
  return settings.length === 0 ? '' : `The new policy has the defaults, except for ${settings.join(', ')}.`
}

function changedRules(before: Policy, after: Policy): readonly Record<'rule' | 'old' | 'now', string>[] {
  const [old, now] = [rulesOf(before), rulesOf(after)]
  return [...new Set([...old.keys(), ...now.keys()])]
    .filter((rule) => old.get(rule) !== now.get(rule))
    .map((rule) => ({ rule, old: old.get(rule) ?? 'none', now: now.get(rule) ?? 'none' }))
}

/** Flattens a policy into its settings, e.g. `destroy.approvals` → `2`. */
function rulesOf(policy: Policy): ReadonlyMap<string, string> {
  return new Map(
    Object.entries(policy).flatMap(([part, rules]) =>
      Object.entries(rules).map(([name, value]) => [`${part}.${name}`, canonical(value)] as const),
    ),
  )
}
