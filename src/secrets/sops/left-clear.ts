import { refusal, type Where } from './refusal.ts'
import { selector, type Selection, type Selector } from './selection.ts'
import { entry, isEmpty, mapping, type Mapping, type Node } from './tree.ts'
import type { KeyPath } from './key-path.ts'
import { places, type Place } from './walk.ts'

/** What a rule leaves in clear though somebody means it to be sealed: the format takes it, and nothing else would say so. */

/** Rules that leave a value in clear only where its own name or a comment above it asks for that. */
const ASKED_FOR: readonly string[] = ['unencrypted_suffix', 'unencrypted_comment_regex']

/** Keys by which a Kubernetes object says what it is. */
const ENVELOPE: readonly string[] = ['apiVersion', 'kind', 'metadata', 'type', 'immutable']

/** Keys named in one sentence. */
const KEYS_NAMED = 5

/**
 * The keys of the values of a file that has some and hides none; empty for every other file.
 * @param found - All places of the file.
 */
export function nothingHidden(
  found: readonly Place[],
  selection: Selection | undefined,
): readonly (readonly string[])[] {
  if (selection === undefined || ASKED_FOR.includes(selection.rule)) return []
  const values = found.filter(({ leaf }) => leaf.kind !== 'comment' && !isEmpty(leaf))
  if (values.some(({ sealed }) => sealed)) return []
  const isObject = ['apiVersion', 'kind'].every((key) =>
    values.some(({ path }) => path.length === 1 && path[0] === key),
  )
  return values.map(({ path }) => path).filter(([first = '']) => !isObject || !ENVELOPE.includes(first))
}

/** What is said of such a file. */
export function hidesNothing(paths: readonly (readonly string[])[], selection: Selection | undefined): string {
  const named = paths.slice(0, KEYS_NAMED).map((path) => path.join('.'))
  const more = paths.length > KEYS_NAMED ? ` and ${paths.length - KEYS_NAMED} more` : ''
  return `nothing in the file is encrypted, because its rule (${ruleText(selection)}) selects none of its keys: ${named.join(', ')}${more}`
}

/** @throws Problem `sops.nothing-hidden` */
export function needHidden(found: readonly Place[], selection: Selection | undefined, where: Where): void {
  const paths = nothingHidden(found, selection)
  if (paths.length > 0)
    throw refusal(
      'nothing-hidden',
      hidesNothing(paths, selection),
      where,
      'Move the secret values under a key that the rule encrypts, or fix the rule in .sops.yaml.',
    )
}

/**
 * That a value which was put into a document is encrypted there, or a part of it.
 * @throws Problem `sops.nothing-hidden` with a path where it would be, if one is likely.
 */
export function needHiddenAt(
  document: Mapping,
  path: KeyPath,
  value: Node,
  selection: Selection | undefined,
  where: Where,
): void {
  const select = selector(selection, where)
  const own = new Set(places([mapping([entry('', value)])], select, where).map(({ leaf }) => leaf))
  const found = places([document], select, where).filter(({ leaf }) => own.has(leaf) && !isEmpty(leaf))
  if (found.length === 0 || found.some(({ leaf, sealed }) => sealed && leaf.kind !== 'comment')) return
  const likely = ['stringData', String(path.at(-1))]
  throw refusal(
    'nothing-hidden',
    `${path.join('.')} would not be encrypted: the file's rule (${ruleText(selection)}) does not select it`,
    where,
    `${isHidden(likely, select) ? `Set ${likely.join('.')} instead.` : 'Use a path that the rule encrypts.'} To change a value that is not secret, use slipway secrets edit.`,
  )
}

function isHidden(path: readonly string[], select: Selector): boolean {
  return select.about === 'keys' && path.some((key) => select.matches(key)) === select.sealsMatches
}

const ruleText = (selection: Selection | undefined): string =>
  selection === undefined ? '' : `${selection.rule}: ${selection.value}`
