// Renders Helm releases from unmerged text. It has no access to the runner's state, so it cannot pin a checksum.
import { textAt } from '../../../src/core/base/records.ts'
import {
  chartHost,
  type ChartRelease,
  type ReleaseChange,
  type RenderFailure,
} from '../../../src/core/model/previews/chart-release.ts'
import type { KubeObject } from '../../../src/core/model/component.ts'
import { unstableFields } from '../../../src/review/compare/fields.ts'
import type { Dial } from '../https-agent.ts'
import type { Chart } from './archive.ts'
import { ChartClient } from './download.ts'
import { type ChartFiles, ChartLoader, type LoadOptions, yamlIn } from './load.ts'
import { objectsIn, type RenderedDocument, splitDocuments } from './output.ts'
import { RenderError } from './render-error.ts'
import { mayBeUnstable, template, type TemplateOptions } from './template.ts'

export type { ChartFiles }

export interface RenderContext extends LoadOptions, TemplateOptions {
  readonly dial: Dial
  /** Those that the default branch uses, and those in `runner.yaml`. */
  readonly hosts: readonly string[]
}

type Side = keyof ReleaseChange

export interface RenderedChange {
  /**
   * Objects that differ at most in their version labels are left out, because parsing takes longer than rendering.
   * Test hooks are left out too; other hooks have the annotation `helm.sh/hook`.
   */
  readonly before: readonly KubeObject[]
  readonly after: readonly KubeObject[]
  /** From each side's `Chart.yaml`. */
  readonly versions: { readonly before?: string | undefined; readonly after?: string | undefined }
  /** For `compareObjects`: the fields that differ between two renders of the same input. */
  readonly unstable: ReadonlySet<string>
  /** For `compareObjects` too: an object that differs may repeat their values. */
  readonly unchangedSecrets: readonly KubeObject[]
  /** The new chart has a schema for its values, which is not checked. */
  readonly hasSchema?: true | undefined
}

export interface FailedChange extends RenderFailure {
  readonly side: Side
  /** The version or range that the repository is certain to lack. */
  readonly missing?: string | undefined
}

/**
 * Renders both sides of a release, and the new side once more if it may have random fields.
 * @throws only if the signal is aborted, or the files cannot be read.
 */
export async function renderChange(
  context: RenderContext,
  change: ReleaseChange,
  files: Readonly<Record<Side, ChartFiles>>,
): Promise<RenderedChange | FailedChange> {
  const hosts = [...context.hosts, ...Object.values(context.mirrors).map(chartHost)]
  const client = new ChartClient(context.dial, { hosts }, context.signal)
  const loader = new ChartLoader(client, context)
  const isUpgrade = change.before !== undefined && change.after !== undefined
  const skipsCrds = isUpgrade && change.after.skipsCrdUpgrades === true
  let side: Side = 'after'
  const render = async (which: Side): Promise<Rendered | undefined> => {
    side = which
    const declared = change[which]
    if (declared === undefined) return undefined
    const release = skipsCrds ? { ...declared, includesCrds: false } : declared
    return renderRelease(context, await loader.load(release.source, files[which]), release)
  }
  try {
    // The old side comes between the two renders of the new one, so a clock that ticks shows in both comparisons.
    const after = await render('after')
    const before = await render('before')
    const old = differing(before, after)
    const neverDeleted = ({ isFromCrds }: RenderedDocument): boolean =>
      isFromCrds && change.before?.installedByHelm === true
    const crds = await parse(context, before, old.filter(neverDeleted))
    const others = await parse(
      context,
      before,
      old.filter((document) => !neverDeleted(document)),
    )
    side = 'after'
    const fresh = differing(after, before)
    const objects = await parse(context, after, fresh)
    const secrets = after?.documents.filter((one) => SECRET.test(one.text) && !fresh.includes(one)) ?? []
    const names = new Set(objects.map(({ metadata }) => metadata.name))
    const isRepeated = after !== undefined && objects.length > 0 && mayBeUnstable(after.chart, after.release)
    const again = isRepeated ? await renderRelease(context, after.chart, after.release) : undefined
    return {
      before: [...crds.filter(({ metadata }) => names.has(metadata.name)), ...others],
      after: objects,
      versions: { before: before && versionOf(before.chart), after: after && versionOf(after.chart) },
      unstable: unstableFields(objects, await parse(context, again, differing(again, after))),
      unchangedSecrets: await parse(context, after, secrets),
      hasSchema: [...(after?.chart.keys() ?? [])].some((path) => SCHEMA.test(path)) || undefined,
    }
  } catch (error) {
    if (!(error instanceof RenderError)) throw error
    return { failure: error.failure, location: error.location, side, missing: error.details.missing }
  } finally {
    await client.close()
  }
}

const SCHEMA = /(?:^|\/)values\.schema\.json$/
const SECRET = /^kind: +["']?Secret\b/m

interface Rendered {
  readonly release: ChartRelease
  readonly chart: Chart
  readonly documents: readonly RenderedDocument[]
}

async function renderRelease(context: RenderContext, chart: Chart, release: ChartRelease): Promise<Rendered> {
  return { release, chart, documents: splitDocuments(await template(context, chart, release)) }
}

const versionOf = (chart: Chart): string => textAt(yamlIn(chart, 'Chart.yaml'), 'version').slice(0, 100)

/** The documents of one render that the other lacks. In another namespace, the same text is another object. */
function differing(one: Rendered | undefined, other: Rendered | undefined): readonly RenderedDocument[] {
  const isComparable = one?.release.namespace === other?.release.namespace
  const texts = new Set(isComparable ? other?.documents.map(({ content }) => content) : [])
  return one?.documents.filter(({ content }) => !texts.has(content)) ?? []
}

const parse = (
  { signal }: RenderContext,
  rendered: Rendered | undefined,
  documents: readonly RenderedDocument[],
): Promise<readonly KubeObject[]> => objectsIn(documents, rendered?.release.namespace ?? '', signal)
