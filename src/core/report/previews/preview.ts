// What a comment or the terminal says about rendered releases and a dry run.
import { count } from '../../base/count.ts'
import { listNames } from '../../base/name-list.ts'
import {
  type ObjectsPreview,
  PREVIEW_LIMITS,
  PREVIEW_WAIT_MINUTES,
  type PreviewedRelease,
  type PreviewFailure,
} from '../../model/previews/preview.ts'
import { dryRunSection, terminalDryRun } from './dry-run.ts'
import { inlineCode, plainText, visible } from '../escape.ts'
import { changesDetails, changesTable, terminalChanges } from './object-changes.ts'

export type PreviewState = PreviewFailure | 'done' | 'off' | 'fork' | 'limit' | 'pending' | 'expired'

const AGAIN = 'comment `/slipway plan`'
const DIFF = 'run `slipway diff` on this branch'

const EXPLANATIONS: Readonly<Record<Exclude<PreviewState, 'done' | 'pending'>, string>> = {
  off: `Set \`previews: { charts: true }\` in \`runner.yaml\`, or ${DIFF}`,
  fork: 'A fork never reaches a runner',
  limit: `At most ${PREVIEW_LIMITS.clusters} clusters are previewed at once. For the others, ${DIFF}`,
  expired: `No runner answered within ${PREVIEW_WAIT_MINUTES} minutes. A later result still appears here`,
  denied: 'The runner does not serve this cluster. Check `repositories` and `clusters` in `runner.yaml`',
  git: `The runner could not fetch this branch. See its log, then ${AGAIN}`,
  moved: `The branch had another commit when the runner fetched it. To try again, ${AGAIN}`,
  spec: 'The runner could not use the cluster file. See its log',
  'too-complex': 'The manifests are beyond the limits of what the runner resolves. See its log',
  unexpected: `The preview failed on the runner. See its log, then ${AGAIN}`,
}

/** Releases that one sentence names. */
const MAX_NAMED = 3

export interface PreviewProgress {
  readonly state: PreviewState
  /** The changed releases that no result covers. */
  readonly unrendered: readonly string[]
  /** What was requested. */
  readonly charts: boolean
  readonly dryRun: boolean
  readonly hasResult: boolean
}

/** What is still unknown, and why: one sentence each, without final punctuation. */
export function previewWarnings({ state, unrendered, charts, dryRun, hasResult }: PreviewProgress): readonly string[] {
  const names = listNames(
    unrendered.map((name) => `\`${name}\``),
    MAX_NAMED,
  )
  const subject = unrendered.length === 1 ? `The Helm release ${names} is` : `The Helm releases ${names} are`
  const notRendered = (why: string): readonly string[] =>
    unrendered.length === 0 ? [] : [`${subject} not rendered. ${why}`]
  const withoutCharts = charts ? [] : notRendered(EXPLANATIONS.off)
  if (state === 'done') return charts ? notRendered(`To see the rest, ${DIFF}`) : withoutCharts
  if (state === 'pending') {
    const work = charts ? `Rendering${unrendered.length === 0 ? '' : ` ${names}`}` : 'A dry run'
    return [
      `${work} is under way. This comment is updated when a runner has done it, after any running job`,
      ...withoutCharts,
    ]
  }
  const why = EXPLANATIONS[state]
  if (!charts && !dryRun) return notRendered(why)
  if (hasResult) return [`This shows an earlier preview. ${why}`]
  return charts ? notRendered(why) : [`There was no dry run. ${why}`, ...withoutCharts]
}

const PROBLEMS: Readonly<Record<NonNullable<PreviewedRelease['problem']>['reason'], string>> = {
  'helm-missing': 'helm is missing. Install it, and set `tools.helm` in `runner.yaml` to its path',
  'prlimit-missing': "prlimit, which limits helm's memory, is missing. Install util-linux",
  'source-unknown': 'the source of its chart is not in Git, or is of a kind that previews do not use',
  'host-denied': 'the host of its chart is not allowed. Add it to `previews.chartHosts` in `runner.yaml`',
  unreachable: 'the host of its chart is unreachable',
  unauthorized: 'the host of its chart asks for credentials, and previews have none',
  'not-found': 'the chart, its version or a file of values does not exist',
  'invalid-chart': 'the download is not a chart, or does not match its digest',
  'too-large': 'the chart or its output is too large',
  timeout: 'the download or `helm template` timed out',
  memory: '`helm template` ran out of memory',
  template: '`helm template` rejects the chart or its values',
  'invalid-output': 'its output is not a list of Kubernetes objects',
  'time-limit': `rendering stops after ${PREVIEW_LIMITS.renderMinutes} minutes`,
}

const NO_DRY_RUN: Readonly<Record<NonNullable<ObjectsPreview['noDryRun']>, string>> = {
  spec: 'the default branch has no valid cluster file',
  denied: '`runner.yaml` denies access to the cluster',
  unreachable: 'the runner cannot reach the cluster. Run `slipway doctor` there',
}

/** What a result leaves out or wants noticed: one sentence each, without final punctuation. The text is untrusted. */
function resultWarnings({ releases, omittedReleases, noDryRun }: ObjectsPreview): readonly string[] {
  const problems = releases.flatMap(({ name, problem }) => {
    if (problem === undefined) return []
    const { reason, side, location } = problem
    const where = side === undefined ? '' : side === 'base' ? ' before this change' : ' after this change'
    const at = location === undefined ? '' : ` (\`${location.replaceAll('`', '')}\`)`
    return `The Helm release \`${name}\` is not rendered${where}${at}: ${PROBLEMS[reason]}`
  })
  const withSchema = releases.flatMap(({ name, hasSchema }) => (hasSchema === true ? `\`${name}\`` : []))
  const schemas = withSchema.length === 1 ? "its chart's schema" : "their charts' schemas"
  // A comment lists only the first ones, so those about several releases come before those about one.
  return [
    ...(withSchema.length === 0
      ? []
      : [`The values of ${listNames(withSchema, MAX_NAMED)} are not checked against ${schemas}`]),
    ...(omittedReleases === 0
      ? []
      : [`At most ${PREVIEW_LIMITS.releases} releases are rendered, which leaves out ${omittedReleases}`]),
    ...(noDryRun === undefined ? [] : [`There was no dry run: ${NO_DRY_RUN[noDryRun]}`]),
    ...problems,
    ...releases.flatMap(({ notes }) => notes),
  ]
}

/** Warnings about one cluster's releases that a comment lists. */
const MAX_WARNINGS = 10

/** `photos/immich 1.9.0 → 2.0.1`, with `quote` applied to the untrusted parts. */
function renderedNames({ releases }: ObjectsPreview, quote: (text: string) => string): readonly string[] {
  return releases
    .filter(({ problem }) => problem === undefined)
    .map(
      ({ name, versions }) =>
        `${quote(name)}${versions ? ` ${quote(versions.before)} → ${quote(versions.after)}` : ''}`,
    )
}

function renderedSentence(result: ObjectsPreview, quote: (text: string) => string): string {
  const names = renderedNames(result, quote)
  const isSame = result.changes.objects.length + result.changes.omitted === 0
  return names.length === 0
    ? ''
    : `Rendered ${listNames(names)}${isSame ? ': no object differs, apart from version labels.' : ':'}`
}

export const rejectionsIn = ({ dryRun }: ObjectsPreview): number =>
  dryRun?.findings.filter(({ outcome }) => outcome === 'rejected').length ?? 0

/** The section above the plans for objects that the cluster would reject. Empty if there are none. */
export function reportRejections(cluster: string, result: ObjectsPreview): string {
  const findings = result.dryRun?.findings.filter(({ outcome }) => outcome === 'rejected') ?? []
  if (findings.length === 0) return ''
  const title = `### ${inlineCode(cluster)}: the cluster would reject ${count(findings.length, 'object')}`
  return `${title}\n\n${dryRunSection({ findings, accepted: 0, omitted: 0 })}\n`
}

/**
 * The rest of a result, for the cluster's section: the table, the differences and what was not checked.
 * @param withDetails - False leaves out the differences, to fit the comment.
 */
export function previewSection(result: ObjectsPreview, withDetails = true): string {
  const { changes, dryRun } = result
  const warnings = resultWarnings(result)
  const findings = dryRun?.findings.filter(({ outcome }) => outcome !== 'rejected') ?? []
  return [
    renderedSentence(result, inlineCode),
    changesTable(changes),
    withDetails ? changesDetails(changes, 'Rendered differences') : '',
    dryRun === undefined ? '' : dryRunSection({ ...dryRun, findings }),
    ...warnings.slice(0, MAX_WARNINGS).map((warning) => `⚠ ${plainText(warning, PREVIEW_LIMITS.text)}.`),
    warnings.length > MAX_WARNINGS ? `⚠ ${count(warnings.length - MAX_WARNINGS, 'more warning')}; ${DIFF}.` : '',
  ]
    .filter((part) => part !== '')
    .join('\n\n')
}

/** A whole result as lines of plain text, without the losses, which `withRendered` adds to the review. */
export function terminalPreview(result: ObjectsPreview): string {
  const sentence = renderedSentence(result, visible)
  return [
    sentence === '' ? '' : `${sentence}\n`,
    terminalChanges(result.changes),
    result.dryRun === undefined ? '' : terminalDryRun(result.dryRun),
    ...resultWarnings(result).map((warning) => `  · ${visible(warning)}.\n`),
  ].join('')
}
