// Requests the rendering and the dry run of what a pull request changes, and joins the result with the review.
import type { Instant } from '../../core/base/instant.ts'
import { canonical } from '../../core/base/canonical.ts'
import { ALL_VALUES, hideValues, valuesAt } from '../../core/gitops/hidden-values.ts'
import type { ManifestReview } from '../../core/gitops/manifest-review.ts'
import { asOutdated, withRendered } from '../../core/gitops/rendered-review.ts'
import { type ObjectsPreview, PREVIEW_LIMITS, type PreviewTask } from '../../core/model/previews/preview.ts'
import { type PreviewState, previewWarnings } from '../../core/report/previews/preview.ts'
import type { PullRequest } from '../../ports/forge.ts'
import type { PreviewSummary } from '../../review/preview-scope.ts'
import type { App } from '../app.ts'
import { enrolledRunners } from '../runners/eligible-runners.ts'
import { isPending, previewRunners } from '../runners/preview-runners.ts'
import type { PullRequestDocument, RunnerDocument, StoredPreview } from '../state/documents.ts'
import type { PlannedHead } from './plan-head.ts'
import { requestPreview } from './request-preview.ts'
import { lossKeys } from './review-objects.ts'

interface PreviewedObjects {
  /** The review, with the losses that rendering found and a note on what was not rendered. */
  readonly manifests: readonly ManifestReview[]
  /** The results, by cluster. */
  readonly rendered: ReadonlyMap<string, ObjectsPreview>
  /** The keys of the guessed losses that rendering has replaced. */
  readonly superseded: readonly string[]
  /** To store with the pull request. */
  readonly previews: readonly StoredPreview[]
}

/** @param again - A user asked for a new plan. The last result stands until the next one. */
export async function previewObjects(
  app: App,
  pull: PullRequest,
  { manifests, scopes, commits }: PlannedHead,
  { before, again }: { readonly before: PullRequestDocument | undefined; readonly again: boolean },
): Promise<PreviewedObjects> {
  const earlier = pull.fork ? [] : (before?.previews ?? []).filter(({ request }) => request.task.kind === 'objects')
  const rendered = new Map<string, ObjectsPreview>()
  // The review has failed, and so does the check. The next one must still find the results of this head.
  if (scopes === undefined || commits === undefined)
    return {
      manifests,
      rendered,
      superseded: [],
      previews: earlier.filter(({ request }) => request.head === pull.head),
    }
  const runners = pull.fork || scopes.length === 0 ? [] : await enrolledRunners(app, pull.repo)
  const now = await app.store.now()
  const reviews = new Map(manifests.map((review) => [review.cluster, review]))
  const previews: StoredPreview[] = []
  const superseded: string[] = []
  for (const scope of scopes) {
    const { cluster, engine } = scope
    const known = earlier.find((one) => one.cluster === cluster)
    const offered = chooseTask(runners, scope, now)
    const task = previews.length < PREVIEW_LIMITS.clusters ? offered : undefined
    const preview = decidePreview({ pull, mergeBase: commits.mergeBase, scope, task, known, again, now })
    if (preview !== undefined) previews.push(preview)
    const result = preview?.result?.kind === 'objects' ? preview.result : undefined
    if (result !== undefined) rendered.set(cluster, result)
    const own = reviews.get(cluster) ?? { cluster, engine, losses: [], objects: [], notes: [] }
    const isLimited = (result?.omittedReleases ?? 0) > 0 || (task === undefined && offered?.charts === true)
    const joined = withRendered(own, scope.releases, result?.releases ?? [], isLimited)
    superseded.push(...lossKeys([{ ...own, losses: joined.superseded }]))
    const state = pull.fork ? 'fork' : task === offered ? stateOf(task && preview, now) : 'limit'
    const notes = withWarnings(joined.review.notes, scope, { state, task, result })
    // The first version of a comment is emailed, so values wait until the render has shown which of them are secret.
    const awaited = state === 'pending' && task?.charts === true ? scope.releases : []
    const withheld = awaited.flatMap(({ values }) => valuesAt(values, [ALL_VALUES]))
    if (reviews.has(cluster) || notes.length > 0 || result !== undefined)
      reviews.set(cluster, { ...hideValues(joined.review, withheld), notes })
  }
  return { manifests: [...reviews.values()], rendered, superseded, previews }
}

type ObjectsTask = Extract<PreviewTask, { readonly kind: 'objects' }>

/** The most that one runner offers for a change. Rendering comes first, because it finds lost claims. */
function chooseTask(
  runners: readonly RunnerDocument[],
  { cluster, releases, hasObjects }: PreviewSummary,
  now: Instant,
): ObjectsTask | undefined {
  const tasks: ObjectsTask[] = []
  if (releases.length > 0)
    tasks.push({ kind: 'objects', charts: true, dryRun: true }, { kind: 'objects', charts: true, dryRun: false })
  if (hasObjects) tasks.push({ kind: 'objects', charts: false, dryRun: true })
  return tasks.find((task) => previewRunners(runners, cluster, task, now).length > 0)
}

interface PreviewInput {
  readonly pull: PullRequest
  readonly mergeBase: string
  readonly scope: PreviewSummary
  readonly task: ObjectsTask | undefined
  readonly known: StoredPreview | undefined
  readonly again: boolean
  readonly now: Instant
}

/** A result stands until the next one, unless a push changes what it was about. */
function decidePreview({ pull, mergeBase, scope, task, known, again, now }: PreviewInput): StoredPreview | undefined {
  const { cluster, revision: inputs } = scope
  const [isSameHead, isSameInput] = [known?.request.head === pull.head, known?.inputs === inputs]
  const last = known?.result?.kind === 'objects' ? known.result : undefined
  const result = isSameInput ? last : isSameHead ? last && asOutdated(last) : undefined
  if (task === undefined) return known && result && { ...known, pendingUntil: undefined, result }
  const isCurrent =
    known !== undefined && isSameHead && isSameInput && canonical(known.request.task) === canonical(task)
  return isCurrent && !again ? known : requestPreview(pull, { cluster, inputs, mergeBase, task, result }, now)
}

function stateOf(preview: StoredPreview | undefined, now: Instant): PreviewState {
  if (preview === undefined) return 'off'
  if (preview.awaitedUntil !== undefined) return isPending(preview, now) ? 'pending' : 'expired'
  return preview.result === undefined || preview.result.kind === 'hosts'
    ? 'unexpected'
    : (preview.result.failure ?? 'done')
}

/** Puts the state of the preview first. The review's own notes already name some charts as not rendered. */
function withWarnings(
  notes: readonly string[],
  { releases }: PreviewSummary,
  { state, task, result }: { state: PreviewState; task: ObjectsTask | undefined; result: ObjectsPreview | undefined },
): readonly string[] {
  const unrendered = releases.filter(({ id }) => result?.releases.some((release) => release.id === id) !== true)
  const repeated = new Set(unrendered.flatMap((release) => release.notes))
  const warnings = previewWarnings({
    state,
    unrendered: unrendered.map(({ name }) => name),
    charts: task?.charts === true,
    dryRun: task?.dryRun === true,
    hasResult: result !== undefined,
  })
  return [...warnings, ...notes.filter((note) => !repeated.has(note))]
}
