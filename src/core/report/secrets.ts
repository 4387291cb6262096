import type { FileProblem } from '../model/problem.ts'
import { fenced, inlineCode, plainText } from './escape.ts'
import { count } from './plan-summary.ts'
import { problemList } from './problem.ts'

/** What a pull does to sealed files and to who can open them. Holds keys and names, never a value. */
export interface SecretsReview {
  readonly problems: readonly FileProblem[]
  /** Recipients that the pull brings into `.sops.yaml` or takes out of it, with what people call them. */
  readonly added: readonly string[]
  readonly removed: readonly string[]
  /** Files that are sealed but for what `problems` say: they are not sealed anew as a whole. */
  readonly partly: readonly string[]
  /** Files in clear that no rule names → the names under which they can be sealed. */
  readonly renames: Readonly<Record<string, string>>
  /** Manifests that were not looked at for Secrets in clear. */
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

/** Files named in the commands; with more, a folder is meant. */
const MAX_NAMED = 10

/** The part of the comment about secrets, empty when there is nothing to say. */
export function reportSecrets({ problems, added, removed, partly, renames, unread }: SecretsReview): string {
  const leaked = [...new Set(problems.filter(({ code }) => code === 'sops.not-sealed').map(({ file }) => file))]
  // What counts most comes first: where there is no room for everything, the end is left out.
  const parts = [
    ...(leaked.length === 0
      ? []
      : [
          `### ${count(leaked.length, 'secret file')} in clear: change what is in it now`,
          undoing(leaked, { partly, renames }),
        ]),
    ...people(added, removed),
    ...(problems.length === 0 ? [] : [leaked.length === 0 ? '### Sealed files' : '**What is wrong:**']),
    ...(problems.length === 0 ? [] : [problemList(problems)]),
    ...(unread === 0
      ? []
      : [`⚠ ${count(unread, 'manifest')} not looked at for secrets in clear. \`slipway secrets check\` looks at all.`]),
  ]
  return parts.length === 0 ? '' : `${parts.join('\n\n')}\n`
}

function undoing(files: readonly string[], { partly, renames }: Pick<SecretsReview, 'partly' | 'renames'>): string {
  const quoted = (file: string): string => `'${file.replaceAll("'", String.raw`'\''`)}'`
  const nameOf = (file: string): string => (Object.hasOwn(renames, file) ? renames[file]! : file)
  const shown = files.slice(0, MAX_NAMED)
  const whole = shown.filter((file) => !partly.includes(file))
  return [
    '**How to undo it.** What was pushed is known: the branch, every clone and the forge keep it, whatever is pushed next.',
    [
      '1. **Change the credential** where it was issued, and revoke the old one. Everything below only tidies up.',
      '2. Put the new value in, seal the file, and take the commit that had it in clear out of the branch:',
    ].join('\n'),
    fenced(
      [
        ...shown
          .filter((file) => nameOf(file) !== file)
          .map((file) => `git mv ${quoted(file)} ${quoted(nameOf(file))}   # and where a kustomization.yaml names it`),
        ...(whole.length === 0
          ? []
          : [`slipway secrets encrypt -i ${whole.map((file) => quoted(nameOf(file))).join(' ')}`]),
        ...shown
          .filter((file) => partly.includes(file))
          .map((file) => `# ${quoted(file)} is sealed in part: do what is said of it below`),
        'git add -u && git commit --amend --no-edit   # an older commit: git rebase -i',
        'git push --force-with-lease',
      ].join('\n'),
      'sh',
    ),
    '3. Let Git stop the next one before it is pushed: `slipway secrets check --install-hook`.',
  ].join('\n\n')
}

function people(added: readonly string[], removed: readonly string[]): readonly string[] {
  const list = (names: readonly string[]): string =>
    names
      .slice(0, MAX_NAMED)
      .map((name) => inlineCode(name))
      .join(', ')
  return [
    ...(added.length === 0
      ? []
      : [
          `**${list(added)} may open sealed files once this is merged**: this pull names ${added.length === 1 ? 'this recipient' : 'these recipients'} in \`.sops.yaml\`.`,
        ]),
    ...(removed.length === 0
      ? []
      : [
          `**${list(removed)} is taken out of \`.sops.yaml\`.** ${plainText('What was sealed until now can still be opened with that key, from history too: run slipway secrets rotate, and change the credentials that it could read.')}`,
        ]),
  ]
}
