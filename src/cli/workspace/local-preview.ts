import type { RunnerConfig } from '../../../runner/index.ts'
import { isProblem } from '../../core/base/problem.ts'
import type { ManifestReview } from '../../core/gitops/manifest-review.ts'
import { withRendered } from '../../core/gitops/rendered-review.ts'
import type { ObjectsPreview } from '../../core/model/previews/preview.ts'
import { visible } from '../../core/report/escape.ts'
import { git } from '../../forge/local/git.ts'
import { readBytesFromDisk } from '../../forge/local/working-copy.ts'
import type { RepositoryFiles } from '../../review/resolver/model.ts'
import { type BaseComparison, committedFiles, defaultBranchTip } from './base-comparison.ts'
import type { Workspace } from './clusters.ts'

export interface LocalPreview {
  /** With the losses that rendering found, and notes on what was not checked. */
  readonly review: ManifestReview
  readonly preview?: ObjectsPreview | undefined
}

interface PreviewContext {
  readonly workspace: Workspace
  readonly base: BaseComparison
  readonly config: RunnerConfig | undefined
  readonly render: boolean
  readonly dryRun: boolean
  readonly signal: AbortSignal
  readonly printError: (text: string) => void
}

const NO_FILES: RepositoryFiles = { files: new Map(), read: async () => new Map() }
const UNKNOWN_BRANCH =
  'The default branch, which names the allowed chart hosts and the cluster, is unknown. Run `git remote set-head origin --auto`'

/** Renders a cluster's changed releases and dry-runs its changed objects on this machine, as a runner would. */
export async function previewLocally(context: PreviewContext, review: ManifestReview): Promise<LocalPreview> {
  const { workspace, base, config, render, signal } = context
  const { change, commit, cache } = base
  const { previewWorkingCopy } = await import('../../../runner/preview.ts')
  const tip = await defaultBranchTip(workspace)
  const request = {
    cluster: review.cluster,
    change,
    cache,
    defaultBranch: tip === commit ? undefined : tip === undefined ? NO_FILES : await committedFiles(workspace, tip),
    chartFiles: {
      before: chartFiles(workspace, change.before, commit),
      after: chartFiles(workspace, change.after, workspace.commit),
    },
    charts: render,
    dryRun: context.dryRun && config !== undefined,
  }
  const warn = (message: string, fields?: object): void =>
    context.printError(`! ${visible([message, ...Object.values(fields ?? {})].join(': '))}\n`)
  try {
    const { result, guesses } = await previewWorkingCopy(config, request, { warn }, signal)
    const joined = withRendered(review, guesses, result.releases).review
    const isApplied =
      guesses.length > 0 || review.objects.some((one) => one.change === 'added' || one.change === 'changed')
    const why = context.dryRun ? 'this machine has no `runner.yaml`' : 'of --no-dry-run'
    const unchecked = [
      ...(render
        ? []
        : guesses.map(({ name }) => `The Helm release \`${name}\` is not rendered, because of --no-render`)),
      ...(isApplied && !request.dryRun ? [`There was no dry run, because ${why}`] : []),
      ...(isApplied && tip === undefined ? [UNKNOWN_BRANCH] : []),
    ]
    return { review: { ...joined, notes: [...joined.notes, ...unchecked] }, preview: result }
  } catch (error) {
    if (!isProblem(error, 'manifests.too-complex')) throw error
    return {
      review: {
        ...review,
        notes: [...review.notes, 'Nothing was rendered or dry-run, because the manifests are too complex'],
      },
    }
  }
}

/** A chart may hold packed subcharts, so its files are read as bytes. Without a commit they come from the disk. */
function chartFiles({ copy: { root } }: Workspace, { files }: RepositoryFiles, commit: string | undefined) {
  const read = async (path: string): Promise<Uint8Array | undefined> => {
    if (commit === undefined) return readBytesFromDisk(root, path)
    const result = await git(root, 'cat-file', 'blob', files.get(path) ?? '')
    return result.ok ? result.output : undefined
  }
  return {
    files,
    async readBytes(paths: readonly string[]): Promise<ReadonlyMap<string, Uint8Array>> {
      const found = new Map<string, Uint8Array>()
      for (const path of paths) {
        const bytes = await read(path)
        if (bytes !== undefined) found.set(path, bytes)
      }
      return found
    },
  }
}
