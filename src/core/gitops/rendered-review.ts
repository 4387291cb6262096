// Joins the review of manifests, which guesses what a chart does, with what a runner has rendered.
import { digest } from '../base/canonical.ts'
import type { FileProblem } from '../base/problem.ts'
import {
  type ObjectsPreview,
  PREVIEW_LIMITS,
  type PreviewedRelease,
  type PreviewResult,
} from '../model/previews/preview.ts'
import { isSameJson } from './documents.ts'
import { ALL_VALUES, hideValues, valuesAt } from './hidden-values.ts'
import type { DataLoss, ManifestReview } from './manifest-review.ts'

/** A release that a change adds or alters, and what the review says of it without rendering it. */
export interface ReleaseGuess {
  /** See `PreviewedRelease`. */
  readonly id: string
  readonly name: string
  /** Where it is declared. */
  readonly file: string
  readonly line: number
  /** Changes with what is rendered on either side. */
  readonly revision: string
  /** Its values on each side. */
  readonly values: readonly unknown[]
  /** Whether it has volume claims before the change. */
  readonly storage: 'likely' | 'possible' | 'none'
  /** The fields that identify each possible loss. */
  readonly losses: readonly Partial<DataLoss>[]
  readonly notes: readonly string[]
}

export interface RenderedReview {
  readonly review: ManifestReview
  /** The guesses that rendering has replaced. */
  readonly superseded: readonly DataLoss[]
}

/** Such a release is shown as it is without a runner. After any other failure, a later render may find its values in a Secret. */
const NEVER_RENDERED: ReadonlySet<NonNullable<PreviewedRelease['problem']>['reason']> = new Set([
  'helm-missing',
  'prlimit-missing',
  'source-unknown',
  'host-denied',
  'unauthorized',
])

/**
 * Adds the losses that rendering found, and hides the values that it found in Secrets. A guess stands unless the render was exact.
 * @param isLimited - The releases without a result were left out because of a limit.
 */
export function withRendered(
  review: ManifestReview,
  guesses: readonly ReleaseGuess[],
  releases: readonly PreviewedRelease[],
  isLimited = false,
): RenderedReview {
  const guessesOf = (isChosen: (release: PreviewedRelease) => boolean): readonly ReleaseGuess[] =>
    guesses.filter(({ id }) => releases.some((release) => release.id === id && isChosen(release)))
  const decided = guessesOf(({ isExact }) => isExact)
  const superseded = review.losses.filter((loss) => decided.some((guess) => isGuessed(loss, guess)))
  const standing = review.losses.filter((loss) => !superseded.includes(loss))
  const rendered = releases
    .flatMap(({ id, file, losses }) =>
      losses.map(({ size, ...loss }): DataLoss => ({
        ...loss,
        ...(size !== undefined && { size }),
        file,
        fingerprint: digest([id, loss.kind, loss.name, size ?? null, loss.certain, loss.detail]),
      })),
    )
    // The review reads those files of a local chart that are not templates.
    .filter(({ kind, name }) => !standing.some((one) => one.certain && one.kind === kind && one.name === name))
  const outdated = new Set(guessesOf(({ problem }) => problem === undefined).flatMap(({ notes }) => notes))
  // Releases of one chart share a note.
  for (const { id, notes } of guesses)
    if (!releases.some((release) => release.id === id)) for (const note of notes) outdated.delete(note)
  const notes = review.notes.filter((note) => !outdated.has(note))
  const leftOut = guesses.filter(({ id, storage }) => {
    const release = releases.find((one) => one.id === id)
    return storage !== 'none' && (release === undefined ? isLimited : release.problem?.reason === 'time-limit')
  })
  const losses = [...rendered, ...standing, ...leftOut.map(leftOutLoss)]
  const broken = guesses.flatMap((guess) => {
    const problem = releases.find(({ id }) => id === guess.id)?.problem
    return problem?.isCertain === true ? unrenderable(guess, problem) : []
  })
  const problems = [...(review.problems ?? []), ...broken]
  const secrets = guesses.flatMap(({ id, values }) => {
    const { problem, secretValues = [] } = releases.find((release) => release.id === id) ?? {}
    return valuesAt(values, problem === undefined || NEVER_RENDERED.has(problem.reason) ? secretValues : [ALL_VALUES])
  })
  const joined = { ...review, losses, notes, ...(problems.length > 0 && { problems }) }
  return { review: hideValues(joined, secrets), superseded }
}

const PLAIN_PATH = /^[\w./:-]{1,200}$/

function unrenderable(guess: ReleaseGuess, problem: NonNullable<PreviewedRelease['problem']>): FileProblem {
  // These come from a runner.
  const { reason, location = '', place } = problem
  const at = PLAIN_PATH.test(location) ? ` in \`${location}\`` : ''
  const { file, line } = place !== undefined && PLAIN_PATH.test(place.file) ? place : guess
  const text =
    reason === 'not-found'
      ? {
          what: `the release \`${guess.name}\` names a chart or a version that does not exist${at}`,
          remedy: "Correct the chart's name or version. If it is about to be published, do that first and plan again.",
        }
      : {
          what: `with this change, \`helm template\` fails for the release \`${guess.name}\`${at}`,
          remedy: "Correct the values or the chart. `slipway diff` shows helm's message.",
        }
  return { code: 'manifests.unrenderable', ...text, retry: 'never', file, line, column: 1 }
}

function leftOutLoss({ id, name, file, revision }: ReleaseGuess): DataLoss {
  const detail = 'it may have volume claims, and is beyond the limits on what is rendered. `slipway diff` renders it'
  return { kind: 'Helm release', name, certain: false, detail, file, fingerprint: digest([id, revision]) }
}

function isGuessed(loss: DataLoss, { losses }: ReleaseGuess): boolean {
  return !loss.certain && losses.some((fields) => isSameJson(loss, { ...loss, ...fields }))
}

/** A result for other inputs. Its losses stand until the next result, and it disproves no guess and fails no check. */
export function asOutdated(result: ObjectsPreview): ObjectsPreview {
  const releases = result.releases.map(({ problem, ...release }) => ({
    ...release,
    ...(problem && { problem: { ...problem, isCertain: undefined } }),
    isExact: false,
  }))
  return { ...result, releases }
}

/**
 * The result to store when a preview is repeated. A failure disproves nothing, so a loss stands until its release is
 * rendered again or no longer changes.
 * @param rendersCharts - The new preview was asked to render the releases.
 */
export function afterRepeat(
  earlier: PreviewResult | undefined,
  result: PreviewResult,
  rendersCharts: boolean,
): PreviewResult {
  if (earlier?.kind !== 'objects') return result
  if (result.kind === 'failed') return { ...earlier, failure: result.failure }
  if (result.kind !== 'objects') return earlier
  const isComplete = rendersCharts && result.omittedReleases === 0
  const carried = asOutdated(earlier).releases.flatMap((old) => {
    const now = result.releases.find(({ id }) => id === old.id)
    const isSettled = now === undefined ? isComplete : now.problem === undefined
    return isSettled || old.losses.length === 0 ? [] : [{ ...old, problem: now?.problem }]
  })
  const others = result.releases.filter(({ id }) => !carried.some((old) => old.id === id))
  const all = [...carried, ...others].toSorted((a, b) => Number(b.losses.length > 0) - Number(a.losses.length > 0))
  return { ...result, releases: all.slice(0, 2 * PREVIEW_LIMITS.releases) }
}
