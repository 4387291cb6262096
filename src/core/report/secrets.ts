import { count } from '../base/count.ts'
import type { FileProblem } from '../base/problem.ts'
import { fenced, inlineCode } from './escape.ts'
import { problemList } from './problem.ts'

/** How a pull request affects encrypted files and their recipients. Holds keys and names, never secret values. */
export interface SecretsReview {
  readonly problems: readonly FileProblem[]
  /** Findings that do not fail the check. */
  readonly warnings?: readonly FileProblem[]
  /** Files that pass only because of an exemption. */
  readonly exempt?: readonly string[]
  /** Display names of the recipients that are added to or removed from `.sops.yaml`. */
  readonly added: readonly string[]
  readonly removed: readonly string[]
  /** `added` comes from the repository's first `.sops.yaml`. */
  readonly firstRecipients?: boolean
  /** Files that are fixed as `problems` describe, not by encrypting the whole file. */
  readonly partly: readonly string[]
  /** Maps plaintext files that match no creation rule to names that do. */
  readonly renames: Readonly<Record<string, string>>
  /** The number of manifests that were not scanned for plaintext Secrets. */
  readonly unread: number
}

export const EMPTY_SECRETS_REVIEW: SecretsReview = {
  problems: [],
  added: [],
  removed: [],
  partly: [],
  renames: {},
  unread: 0,
}

/** The most files or recipients that the section names. */
const MAX_NAMED = 10

/** The comment section about secrets. Empty if there is nothing to report. */
export function reportSecrets(review: SecretsReview): string {
  const { problems, warnings = [], exempt = [], added, removed, partly, renames, unread } = review
  const leaked = [...new Set(problems.filter(({ code }) => code === 'sops.not-sealed').map(({ file }) => file))]
  // The most important part comes first, because a long comment is truncated at the end.
  const parts = [
    ...(leaked.length === 0
      ? []
      : [
          `### ${count(leaked.length, 'unencrypted secret file')}: rotate the exposed credentials now`,
          leakInstructions(leaked, { partly, renames }),
        ]),
    ...recipientChanges(added, removed),
    ...(problems.length === 0 ? [] : [leaked.length === 0 ? '### Encrypted files' : '**Problems:**']),
    ...(problems.length === 0 ? [] : [problemList(problems)]),
    ...(warnings.length === 0 ? [] : ['**Warnings about secrets:**', problemList(warnings.slice(0, MAX_NAMED))]),
    ...(exempt.length === 0
      ? []
      : [
          `⚠ ${count(exempt.length, 'file')} exempt from the secrets check: ${exempt
            .slice(0, MAX_NAMED)
            .map((file) => inlineCode(file))
            .join(', ')}.`,
        ]),
    ...(unread === 0
      ? []
      : [
          `⚠ ${count(unread, 'manifest')} not scanned for unencrypted secrets. Run \`slipway secrets check\` to scan all of them.`,
        ]),
  ]
  return parts.length === 0 ? '' : `${parts.join('\n\n')}\n`
}

export function firstRecipientsNote({ added }: SecretsReview): string {
  const more = added.length > MAX_NAMED ? ` and ${added.length - MAX_NAMED} more` : ''
  return `The new \`.sops.yaml\` encrypts secrets to ${added
    .slice(0, MAX_NAMED)
    .map((name) => inlineCode(name))
    .join(', ')}${more}.`
}

function leakInstructions(
  files: readonly string[],
  { partly, renames }: Pick<SecretsReview, 'partly' | 'renames'>,
): string {
  const quoted = (file: string): string => `'${file.replaceAll("'", String.raw`'\''`)}'`
  const nameOf = (file: string): string => (Object.hasOwn(renames, file) ? renames[file]! : file)
  const shown = files.slice(0, MAX_NAMED)
  const unencrypted = shown.filter((file) => !partly.includes(file))
  return [
    '**Treat these values as leaked.** They stay in every clone and on the Git server, even after a force push.',
    [
      '1. **Rotate the credential** where it was issued, and revoke the old one. The steps below only clean up.',
      '2. Put the new value in the file, encrypt it, and remove the unencrypted commit from the branch:',
    ].join('\n'),
    fenced(
      [
        ...shown
          .filter((file) => nameOf(file) !== file)
          .map(
            (file) =>
              `git mv ${quoted(file)} ${quoted(nameOf(file))}   # also update any kustomization.yaml that lists it`,
          ),
        ...(unencrypted.length === 0
          ? []
          : [`slipway secrets encrypt -i ${unencrypted.map((file) => quoted(nameOf(file))).join(' ')}`]),
        ...shown
          .filter((file) => partly.includes(file))
          .map((file) => `# ${quoted(file)} needs a manual fix: see the problems below`),
        'git add -u && git commit --amend --no-edit   # for an older commit: git rebase -i',
        'git push --force-with-lease',
      ].join('\n'),
      'sh',
    ),
    '3. Install the Git hook to catch this before the next push: `slipway secrets check --install-hook`.',
  ].join('\n\n')
}

function recipientChanges(added: readonly string[], removed: readonly string[]): readonly string[] {
  const list = (names: readonly string[]): string =>
    names
      .slice(0, MAX_NAMED)
      .map((name) => inlineCode(name))
      .join(', ')
  return [
    ...(added.length === 0
      ? []
      : [
          `**${list(added)} can decrypt secrets after the merge**: this change adds ${added.length === 1 ? 'that recipient' : 'those recipients'} to \`.sops.yaml\`.`,
        ]),
    ...(removed.length === 0
      ? []
      : [
          `**${list(removed)} ${removed.length === 1 ? 'is' : 'are'} removed from \`.sops.yaml\`.** A removed key can still decrypt existing files and their Git history. Run \`slipway secrets reencrypt\`, and rotate the credentials that it could read.`,
        ]),
  ]
}
