import { yamlDocument } from '../gitops/manifest.ts'
import type { BundleChange } from '../model/bundle.ts'
import type { ValuesChange } from '../gitops/values.ts'
import { fenced, inlineCode } from './escape.ts'
import { folded } from './fit.ts'

const MAX_NAMED = 20

/** Names the changed `values` outside the collapsed part, because they can change what runs as root on a node. */
export function valuesSection(changes: readonly ValuesChange[], withContents: boolean): string {
  if (changes.length === 0) return ''
  const names = changes.map(({ field, values }) => `${inlineCode(field)}${values === undefined ? ' (removed)' : ''}`)
  const more = names.length > MAX_NAMED ? ` and ${names.length - MAX_NAMED} more` : ''
  const summary = `Custom values change: ${names.slice(0, MAX_NAMED).join(', ')}${more}.`
  const contents = changes.flatMap(({ field, values }) =>
    values === undefined ? [] : [`${inlineCode(field)}\n\n${fenced(yamlDocument(values), 'yaml')}`],
  )
  return withContents && contents.length > 0
    ? `${summary}\n\n${folded('Custom values', contents.join('\n\n'))}`
    : summary
}

/** Explains bundle changes in a pull request that does not touch the cluster file. */
export function describeUnchangedSpec(changes: readonly BundleChange[]): string {
  if (changes.length === 0) return ''
  return changes.some(({ change }) => change === 'removed')
    ? '**The bundle loses files although `cluster.yaml` is unchanged here, and the engine may prune their objects.** Upgrading Slipway never causes that, so check the earlier commits to this cluster.'
    : '`cluster.yaml` is unchanged here. The bundle changes because a newer Slipway renders it differently, unless an earlier commit was merged without its bundle.'
}

/** Generated files that both a pull request and its base branch change. */
export interface BundleConflict {
  readonly cluster: string
  readonly branch: string
  readonly paths: readonly string[]
}

export function conflictSection({ cluster, branch, paths }: BundleConflict): string {
  const quoted = (word: string): string =>
    /^\w[\w./-]*$/.test(word) ? word : `'${word.replaceAll("'", String.raw`'\''`)}'`
  const files = `${inlineCode(paths[0] ?? '')}${paths.length > 1 ? ` and ${paths.length - 1} more` : ''}`
  const commands = [
    'git pull --rebase',
    `git pull --no-rebase origin ${quoted(branch)}`,
    '# If cluster.yaml has a conflict, resolve it now.',
    `slipway render ${quoted(cluster)}`,
    `git add ${quoted(`clusters/${cluster}`)} && git commit -m 'Merge and render the bundle' && git push`,
  ]
  return `${inlineCode(branch)} has also changed generated files: ${files}. If they conflict, render them again instead of editing them:\n\n${fenced(commands.join('\n'), 'sh')}`
}
