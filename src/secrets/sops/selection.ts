import { compilePattern, type WorkBudget } from './pattern.ts'
import { sopsError, type Where } from './error.ts'

/** The settings that select what is encrypted, as named in `.sops.yaml` and in file metadata. */
export const SELECTION_RULES = [
  'unencrypted_suffix',
  'encrypted_suffix',
  'unencrypted_regex',
  'encrypted_regex',
  'unencrypted_comment_regex',
  'encrypted_comment_regex',
] as const
export type SelectionRule = (typeof SELECTION_RULES)[number]

/** A file has at most one rule. A `binary` file has none and is fully encrypted. */
export interface Selection {
  readonly rule: SelectionRule
  readonly value: string
}

/** Applies to a file that sets no rule. */
export const DEFAULT_SELECTION: Selection = { rule: 'unencrypted_suffix', value: '_unencrypted' }

/** A compiled rule, which matches either mapping keys or comments. */
export interface Selector {
  readonly about: 'keys' | 'comments' | 'nothing'
  /** True if matches are encrypted and the rest is plaintext; false for the reverse. */
  readonly encryptsMatches: boolean
  matches(text: string): boolean
}

/** @throws Problem `sops.bad-regex` */
export function selector(selection: Selection | undefined, where: Where, effort?: WorkBudget): Selector {
  if (selection === undefined) return { about: 'nothing', encryptsMatches: false, matches: () => false }
  const { rule, value } = selection
  const encryptsMatches = rule.startsWith('encrypted_')
  if (rule.endsWith('_suffix')) return { about: 'keys', encryptsMatches, matches: (key) => key.endsWith(value) }
  const pattern = compilePattern(value, where, effort)
  return { about: rule.endsWith('_comment_regex') ? 'comments' : 'keys', encryptsMatches, matches: pattern }
}

/**
 * Returns the one rule that is set, ignoring empty fields.
 * @throws Problem `sops.bad-metadata` when there are several.
 */
export function oneSelection(fields: Partial<Record<SelectionRule, string>>, where: Where): Selection | undefined {
  const given = SELECTION_RULES.filter((rule) => (fields[rule] ?? '') !== '')
  if (given.length > 1)
    throw sopsError('bad-metadata', `${given.join(' and ')} are mutually exclusive`, where, 'Keep one of them.')
  const rule = given[0]
  return rule === undefined ? undefined : { rule, value: fields[rule] ?? '' }
}
