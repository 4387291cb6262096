import { differingKeys } from '../../core/base/differing-keys.ts'
import { Problem } from '../../core/base/problem.ts'
import type { ManifestReview } from '../../core/gitops/manifest-review.ts'
import { type BundleDiff, terminalBundle } from '../../core/report/previews/bundle-diff.ts'
import { visible } from '../../core/report/escape.ts'
import { terminalManifests } from '../../core/report/manifests.ts'
import { terminalPreview } from '../../core/report/previews/preview.ts'
import { terminalProblems } from '../../core/report/terminal.ts'
import type { CommandSpec } from '../command.ts'
import { compareWithBase } from '../workspace/base-comparison.ts'
import { openWorkspace, readClusters } from '../workspace/clusters.ts'
import { type LocalPreview, previewLocally } from '../workspace/local-preview.ts'
import { findRunnerConfig } from '../workspace/runner-file.ts'

interface ClusterDiff extends LocalPreview {
  readonly bundle: readonly BundleDiff[]
}

export const diff: CommandSpec<{
  readonly base?: string
  readonly at?: string
  readonly render: boolean
  readonly dryRun: boolean
}> = {
  arguments: '[cluster...]',
  argumentText: 'Cluster names (default: all clusters in the repository)',
  options: [
    ['--base <commit>', 'Compare with the merge base of this commit, branch or tag (default: the default branch)'],
    ['--at <commit>', 'Read a commit, branch or tag instead of the working tree'],
    ['--no-render', 'Do not download and render the changed Helm releases'],
    ['--no-dry-run', 'Do not send the changed objects to the cluster as a dry run'],
  ],
  details:
    'Changes nothing, and masks Secrets. Changed Helm releases are rendered with `tools.helm` of `runner.yaml`, or else `helm` on the `PATH`. With a `runner.yaml`, the changed objects are also dry-run. The output says what was not checked. `plan` shows what happens to machines.',
  output:
    '{ base: string, problems: Problem[], clusters: { cluster: string, losses: DataLoss[], objects: ManifestChange[], notes: string[], warnings?: Problem[], bundle: { path: string, change: string, diff?: string }[], preview?: ObjectsPreview }[] }',
  exits: {
    0: 'no differences',
    1: 'error, the change cannot be built or rendered, or the cluster would reject an object',
    2: 'there are differences, or changes that could not be compared',
  },
  async run({ options, args, globals, terminal, print, printError, json }) {
    const workspace = await openWorkspace(globals, terminal, options.at)
    const clusters = await readClusters(workspace, args)
    const base = await compareWithBase(workspace, clusters, options.base)
    if (base === undefined)
      throw new Problem({
        code: 'git.commit',
        what: `${options.base ?? 'the default branch'} has no commit with a cluster to compare with`,
        remedy: 'Commit the cluster first, or pass a commit of this history with --base.',
        retry: 'never',
      })
    const isRemote = options.render || options.dryRun
    const config = isRemote ? await findRunnerConfig(workspace.copy.root, globals, terminal) : undefined
    const context = { ...options, workspace, base, config, signal: terminal.interrupted, printError }
    const removed = args.length === 0 ? base.manifests.map(({ cluster }) => cluster) : []
    const diffs: ClusterDiff[] = []
    for (const cluster of new Set([...clusters.map((one) => one.cluster), ...removed])) {
      const none: ManifestReview = { cluster, losses: [], objects: [], notes: [] }
      const review = base.manifests.find((one) => one.cluster === cluster) ?? none
      const one = { ...(await previewLocally(context, review)), bundle: base.bundleDiff(cluster) }
      print(describe(one, base.name))
      diffs.push(one)
    }
    const problems = [...clusters, ...diffs.map(({ review }) => review)].flatMap((one) => one.problems ?? [])
    if (problems.length > 0) print(terminalProblems(problems))
    json({
      base: base.name,
      problems,
      clusters: diffs.map(({ review, bundle, preview }) => ({ ...review, problems: undefined, bundle, preview })),
    })
    const isRejected = diffs.some(({ preview }) =>
      preview?.dryRun?.findings.some(({ outcome }) => outcome === 'rejected'),
    )
    if (problems.length > 0 || isRejected) return 1
    const isEdited = differingKeys(base.change.before.files, base.change.after.files).length > 0
    return diffs.some((one) => differs(one) || (isEdited && hasRemarks(one))) ? 2 : 0
  },
}

/** A note alone is no difference: a link is reported even if it has not changed. */
function differs({ review, bundle, preview }: ClusterDiff): boolean {
  return review.objects.length + review.losses.length + bundle.length + (preview?.releases.length ?? 0) > 0
}

const hasRemarks = ({ review }: ClusterDiff): boolean => review.notes.length + (review.warnings?.length ?? 0) > 0

function describe(one: ClusterDiff, base: string): string {
  const { review, bundle, preview } = one
  if (!differs(one) && !hasRemarks(one)) return `${review.cluster}: no differences from ${visible(base)}\n`
  const sections = [
    terminalManifests(review, base, true),
    terminalBundle(bundle),
    preview ? terminalPreview(preview) : '',
  ]
  return sections.map((section) => (section === '' ? '' : `${section.trimEnd()}\n\n`)).join('')
}
