// Compares the two renders of a release.
import type { Fields } from '../core/base/records.ts'
import { listNames } from '../core/base/name-list.ts'
import { isSameJson } from '../core/gitops/documents.ts'
import { secretPlaces } from '../core/gitops/hidden-values.ts'
import type { ChartRelease, SkippedFeature } from '../core/model/previews/chart-release.ts'
import type { ChangedObject } from '../core/model/previews/dry-run.ts'
import type { ObjectChange } from '../core/model/previews/object-change.ts'
import { PREVIEW_LIMITS, type PreviewedRelease, type RenderedLoss } from '../core/model/previews/preview.ts'
import { shorten } from '../core/report/escape.ts'
import type { EngineName } from '../core/spec/cluster-spec.ts'
import { compareObjects } from './compare/fields.ts'
import { writtenToSecrets } from './compare/masking.ts'
import { renderedId, renderedLosses } from './compare/rendered-losses.ts'
import type { ScopedRelease } from './preview-scope.ts'

/** The objects that differ between two renders. */
export interface Renders {
  readonly before: readonly Fields[]
  readonly after: readonly Fields[]
  readonly versions: { readonly before?: string | undefined; readonly after?: string | undefined }
  readonly unstable: ReadonlySet<string>
  readonly unchangedSecrets?: readonly Fields[]
  readonly hasSchema?: true | undefined
}

export interface ComparedRelease {
  readonly release: PreviewedRelease
  /** Masked, to be published. */
  readonly differences: readonly ObjectChange[]
  /** With their real values, for a dry run. */
  readonly changed: readonly ChangedObject[]
}

/** Longer than any valid name with its namespace. */
const MAX_TEXT = 320
const cut = (text: string): string => shorten(text, MAX_TEXT)

export function notRendered({ id, name, after }: ScopedRelease, problem: PreviewedRelease['problem']): ComparedRelease {
  const release = { id, name: cut(name), file: cut(after.file), problem, losses: [], notes: [], isExact: false }
  return { release, differences: [], changed: [] }
}

export function compareRendered(engine: EngineName, scoped: ScopedRelease, renders: Renders): ComparedRelease {
  const { before, after, applier } = scoped
  const sides = before === undefined ? [after] : [before, after]
  const lost =
    before &&
    renderedLosses(engine, { release: before, objects: renders.before }, { release: after, objects: renders.after })
  const gaps = gapNotes(scoped.name, sides)
  const { unstable, unchangedSecrets = [] } = renders
  const secretValues = secretPlaces(
    sides.map(({ values }) => values),
    writtenToSecrets([...renders.before, ...renders.after, ...unchangedSecrets]),
  )
  const { before: old, after: now } = renders.versions
  const release: PreviewedRelease = {
    ...notRendered(scoped, undefined).release,
    versions: old && now && old !== now ? { before: old, after: now } : undefined,
    losses: limitLosses(scoped.name, lost?.losses ?? []),
    notes: [...(lost?.notes ?? []).slice(0, PREVIEW_LIMITS.notes - gaps.length), ...gaps].map(cut),
    // With another name, namespace or chart the engine may uninstall the release, which deletes claims that render alike.
    isExact: gaps.length === 0 && sides.every((side) => isSameJson(identityOf(side), identityOf(after))),
    hasSchema: renders.hasSchema,
    secretValues: secretValues.length > 0 ? secretValues : undefined,
  }
  const secrets = sides.flatMap((side) => side.secrets ?? [])
  const differences = compareObjects(renders.before, renders.after, { unstable, secrets, unchangedSecrets })
  const bases = new Map(renders.before.map((object) => [renderedId(object), object]))
  const approximate = !isComplete(after)
  const changed = renders.after.map((head) => ({
    head,
    base: bases.get(renderedId(head)),
    namespace: after.namespace,
    applier,
    approximate,
  }))
  return { release, differences, changed }
}

/** The release is rendered from everything that the engine would use. */
export const isComplete = ({ skipped, unknownValues }: ChartRelease): boolean =>
  skipped.length + unknownValues.length === 0

/** These change only what helm has rendered. */
const AFTER_HELM: readonly SkippedFeature[] = ['postRenderers', 'kustomize']
const ONLY_VALUES: readonly SkippedFeature[] = ['fileParameters', 'helmCharts', 'valuesInline']

/** The engine gives helm the same chart. */
export const hasExactChart = ({ skipped }: ChartRelease): boolean =>
  skipped.every((feature) => AFTER_HELM.includes(feature) || ONLY_VALUES.includes(feature))

/** It gives helm the same values too. */
export const hasExactInput = ({ skipped, unknownValues }: ChartRelease): boolean =>
  unknownValues.length === 0 && skipped.every((feature) => AFTER_HELM.includes(feature))

const identityOf = ({ name, namespace, chart }: ChartRelease): readonly string[] => [name, namespace, chart]

const SKIPPED: Readonly<Record<SkippedFeature, string>> = {
  postRenderers: '`postRenderers`',
  kustomize: 'kustomization',
  targetCustomizations: '`targetCustomizations`',
  fileParameters: '`fileParameters`',
  transformers: 'kustomize transformers or replacements',
  application: 'root Application, Kustomization or GitRepo, which is not in Git',
  helmCharts:
    'exact `helmCharts` entry, which lacks a `namespace` or has a field that depends on the version of kustomize',
  valuesInline: 'exact values, because kustomize merges `valuesInline` in its own way',
}
const MAX_NAMED = 3

/** What the engine uses and the render lacks. */
function gapNotes(name: string, sides: readonly ChartRelease[]): readonly string[] {
  const unknown = [...new Set(sides.flatMap(({ unknownValues }) => unknownValues))].map((source) => `\`${source}\``)
  const skipped = [...new Set(sides.flatMap((side) => side.skipped))].map((feature) => SKIPPED[feature])
  return [
    ...(unknown.length === 0
      ? []
      : [
          `\`${name}\` is rendered without values that are invalid, encrypted or not in Git: ${listNames(unknown, MAX_NAMED)}`,
        ]),
    ...(skipped.length === 0 ? [] : [`\`${name}\` is rendered without its ${skipped.join(' and ')}`]),
  ]
}

/** Losses beyond the limit are counted in one entry, so that they need approval too. */
function limitLosses(name: string, losses: readonly RenderedLoss[]): readonly RenderedLoss[] {
  const listed = losses.length > PREVIEW_LIMITS.losses ? losses.slice(0, PREVIEW_LIMITS.losses - 1) : losses
  const rest = losses.slice(listed.length)
  const detail = `it loses ${rest.length} more objects with data: ${listNames(rest.map((loss) => `\`${loss.name}\``))}`
  return [...listed, ...(rest.length === 0 ? [] : [{ kind: 'Helm release', name, certain: false, detail }])].map(
    (loss: RenderedLoss) => ({
      kind: cut(loss.kind),
      name: cut(loss.name),
      size: loss.size && cut(loss.size),
      certain: loss.certain,
      detail: cut(loss.detail),
    }),
  )
}
