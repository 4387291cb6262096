import { canonical } from '../canonical.ts'
import type { Policy } from '../policy/policy.ts'
import { inlineCode } from './escape.ts'

/** The part of the comment about a pull that changes the rules, empty when they stay what they are. */
export function reportPolicyChange(before: Policy, after: Policy): string {
  const [old, now] = [rulesOf(before), rulesOf(after)]
  const changes = [...new Set([...old.keys(), ...now.keys()])]
    .filter((rule) => old.get(rule) !== now.get(rule))
    .map(
      (rule) =>
        `- ${inlineCode(rule)}: ${inlineCode(old.get(rule) ?? 'none')} → ${inlineCode(now.get(rule) ?? 'none')}`,
    )
  if (changes.length === 0) return ''
  return [
    '### This pull changes the policy',
    changes.join('\n'),
    'Its own plans are held to the rules from before it as well; later pulls to the new ones alone.\n',
  ].join('\n\n')
}

/** `destroy.approvals` → `2`. */
function rulesOf(policy: Policy): ReadonlyMap<string, string> {
  return new Map(
    Object.entries(policy).flatMap(([part, rules]) =>
      Object.entries(rules).map(([name, value]) => [`${part}.${name}`, canonical(value)] as const),
    ),
  )
}
