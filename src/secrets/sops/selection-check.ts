import { sopsError, type Where } from './error.ts'
import { selector, type Selection, type Selector } from './selection.ts'
import { entry, isEmpty, mapping, type Mapping, type Node } from './tree.ts'
import type { KeyPath } from './key-path.ts'
import { places, type Place } from './walk.ts'

/** Detects rules that leave intended secrets in plaintext. SOPS accepts such files without a warning. */

/** Rules under which a value stays in plaintext only if its key or a comment above it opts out explicitly. */
const OPT_OUT_RULES: readonly string[] = ['unencrypted_suffix', 'unencrypted_comment_regex']

/** Top-level keys of a Kubernetes object that are never secret. */
const ENVELOPE: readonly string[] = ['apiVersion', 'kind', 'metadata', 'type', 'immutable']

/** Keys listed in one message. */
const MAX_LISTED_KEYS = 5

/**
 * The paths of a file's values if it has some and the rule encrypts none of them. Otherwise empty.
 * @param found - All leaves of the file.
 */
export function pathsIfNothingEncrypted(
  found: readonly Place[],
  selection: Selection | undefined,
): readonly (readonly string[])[] {
  if (selection === undefined || OPT_OUT_RULES.includes(selection.rule)) return []
  const values = found.filter(({ leaf }) => leaf.kind !== 'comment' && !isEmpty(leaf))
  if (values.some(({ encrypted }) => encrypted)) return []
  const isObject = ['apiVersion', 'kind'].every((key) =>
    values.some(({ path }) => path.length === 1 && path[0] === key),
  )
  return values.map(({ path }) => path).filter(([first = '']) => !isObject || !ENVELOPE.includes(first))
}

/** The message for a file in which nothing is encrypted. */
export function nothingEncryptedMessage(
  paths: readonly (readonly string[])[],
  selection: Selection | undefined,
): string {
  const named = paths.slice(0, MAX_LISTED_KEYS).map((path) => path.join('.'))
  const more = paths.length > MAX_LISTED_KEYS ? ` and ${paths.length - MAX_LISTED_KEYS} more` : ''
  return `nothing in the file is encrypted, because its rule (${ruleText(selection)}) selects none of its keys: ${named.join(', ')}${more}`
}

/** @throws Problem `sops.nothing-hidden` */
export function assertSomethingEncrypted(
  found: readonly Place[],
  selection: Selection | undefined,
  where: Where,
): void {
  const paths = pathsIfNothingEncrypted(found, selection)
  if (paths.length > 0)
    throw sopsError(
      'nothing-hidden',
      nothingEncryptedMessage(paths, selection),
      where,
      'Move the secret values under a key that the rule encrypts, or fix the rule in .sops.yaml.',
    )
}

/**
 * Asserts that the rule encrypts at least part of a value that was just set in a document.
 * @throws Problem `sops.nothing-hidden`, suggesting a likely path that would be encrypted.
 */
export function assertEncryptedAt(
  document: Mapping,
  path: KeyPath,
  value: Node,
  selection: Selection | undefined,
  where: Where,
): void {
  const select = selector(selection, where)
  const own = new Set(places([mapping([entry('', value)])], select, where).map(({ leaf }) => leaf))
  const found = places([document], select, where).filter(({ leaf }) => own.has(leaf) && !isEmpty(leaf))
  if (found.length === 0 || found.some(({ leaf, encrypted }) => encrypted && leaf.kind !== 'comment')) return
  const likely = ['stringData', String(path.at(-1))]
  throw sopsError(
    'nothing-hidden',
    `${path.join('.')} would not be encrypted: the file's rule (${ruleText(selection)}) does not select it`,
    where,
    `${isEncryptedPath(likely, select) ? `Set ${likely.join('.')} instead.` : 'Use a path that the rule encrypts.'} To change a value that is not secret, use slipway secrets edit.`,
  )
}

function isEncryptedPath(path: readonly string[], select: Selector): boolean {
  return select.about === 'keys' && path.some((key) => select.matches(key)) === select.encryptsMatches
}

const ruleText = (selection: Selection | undefined): string =>
  selection === undefined ? '' : `${selection.rule}: ${selection.value}`
