import { Problem } from '../../core/problem.ts'
import type { RecipientOptions } from '../../secrets/sops/sealed-file.ts'
import { oneSelection, SELECTION_RULES, type Selection, type SelectionRule } from '../../secrets/sops/selection.ts'
import type { Keys, SealedFile } from './sealed-files.ts'

/** Flags that say to whom and what is encrypted; each stands above what a creation rule says. */
export interface RecipientFlags {
  readonly age?: string
  readonly shamirSecretSharingThreshold?: string
  readonly macOnlyEncrypted?: true
  readonly unencryptedSuffix?: string
  readonly encryptedSuffix?: string
  readonly unencryptedRegex?: string
  readonly encryptedRegex?: string
  readonly unencryptedCommentRegex?: string
  readonly encryptedCommentRegex?: string
}

export const RECIPIENT_OPTIONS: readonly (readonly [flags: string, text: string])[] = [
  [
    '-a, --age <recipients>',
    'recipients, with commas between them, instead of the creation rule; also SOPS_AGE_RECIPIENTS',
  ],
  ['--encrypted-regex <regex>', 'encrypt only what is below keys that match'],
  ['--unencrypted-regex <regex>', 'leave what is below keys that match in clear'],
  ['--encrypted-suffix <text>', 'encrypt only what is below keys that end so'],
  ['--unencrypted-suffix <text>', 'leave what is below keys that end so in clear; default: _unencrypted'],
  ['--encrypted-comment-regex <regex>', 'encrypt only what stands below a comment that matches'],
  ['--unencrypted-comment-regex <regex>', 'leave what stands below a comment that matches in clear'],
  ['--mac-only-encrypted', 'let only encrypted values count for the MAC'],
  ['--shamir-secret-sharing-threshold <number>', 'how many of several key groups are needed'],
]

/** How a new file is to be sealed. */
export interface Sealing extends RecipientOptions {
  readonly selection: Selection | undefined
  readonly macOnlyEncrypted: boolean
}

/**
 * From flags, else from the creation rule.
 * @throws Problem `sops.no-recipients` when nothing says to whom, `sops.no-rule`, `sops.bad-config`
 */
export function sealingOf(
  flags: RecipientFlags,
  environment: Readonly<Record<string, string | undefined>>,
  file: Pick<SealedFile, 'name' | 'shown'>,
  keys: Keys,
): Sealing {
  const given = commaList(flags.age ?? environment['SOPS_AGE_RECIPIENTS'])
  const rule = given.length > 0 ? ruleOrNone(file, keys) : keys.configs.rule(file.name)
  if (given.length === 0 && rule === undefined)
    throw new Problem({
      code: 'sops.no-recipients',
      what: 'nothing says to whom it is to be sealed: there is no .sops.yaml above it, and no --age',
      where: file.shown,
      remedy: 'Start with slipway secrets init, or give --age.',
      retry: 'never',
    })
  const threshold = flags.shamirSecretSharingThreshold
  return {
    keyGroups: given.length > 0 ? [given] : (rule?.keyGroups ?? []),
    shamirThreshold: threshold === undefined ? rule?.shamirThreshold : Number(threshold),
    otherKinds: given.length > 0 ? [] : rule?.otherKinds,
    selection: selectionOf(flags, file.shown) ?? rule?.selection,
    macOnlyEncrypted: flags.macOnlyEncrypted ?? rule?.macOnlyEncrypted ?? false,
  }
}

/** With recipients given, a rule still says what is encrypted, where there is one. */
function ruleOrNone(file: Pick<SealedFile, 'name'>, keys: Keys): ReturnType<Keys['configs']['rule']> {
  try {
    return keys.configs.rule(file.name)
  } catch (error) {
    if (error instanceof Problem && error.code === 'sops.no-rule') return undefined
    throw error
  }
}

function selectionOf(flags: RecipientFlags, file: string): Selection | undefined {
  const camel = (rule: string): keyof RecipientFlags =>
    rule.replaceAll(/_(\w)/g, (_, letter: string) => letter.toUpperCase()) as keyof RecipientFlags
  const fields: Partial<Record<SelectionRule, string>> = {}
  for (const rule of SELECTION_RULES) {
    const value = flags[camel(rule)]
    if (typeof value === 'string') fields[rule] = value
  }
  return oneSelection(fields, { file })
}

export function commaList(text: string | undefined): string[] {
  return (text ?? '')
    .split(',')
    .map((part) => part.trim())
    .filter((part) => part !== '')
}
