// Git restores a deleted claim, but not its binding: the provisioner gives it a new, empty volume.
import type { FileProblem } from '../../core/base/problem.ts'
import { listAt, textAt } from '../../core/base/records.ts'
import { groupKind } from '../../core/gitops/documents.ts'
import type { Facts, ReleasedVolume } from '../../core/model/facts.ts'
import { describeKeeping, restoreCommand } from '../../core/report/volumes.ts'
import { clusterFile } from '../../core/spec/layout.ts'
import { hasSameContent } from '../compare/changes.ts'
import { componentChartUses } from '../compare/components.ts'
import { chartRisk } from '../resolver/charts/chart-values.ts'
import { lossOf } from '../resolver/kinds.ts'
import type { ChartUse, ManifestObject } from '../resolver/model.ts'
import type { ReviewedCluster } from './model.ts'

/** Something that a change adds, and that creates claims. */
interface ClaimSource {
  readonly file: string
  readonly line: number
  readonly namespace: string
  /** False for a chart or an operator, which is only assumed to name its claims after itself. */
  readonly certain: boolean
  readonly creates: (claim: string) => boolean
}

/** One warning for each retained volume whose claim the change creates again. */
export async function returningClaims(
  cluster: ReviewedCluster,
  loadFacts: (cluster: string) => Promise<Facts | undefined> = async () => undefined,
): Promise<readonly FileProblem[]> {
  const { cluster: name } = cluster.review
  const sources = claimSources(cluster).toSorted((a, b) => Number(b.certain) - Number(a.certain))
  const released = sources.length === 0 ? [] : ((await loadFacts(name))?.kubernetes?.volumes?.released ?? [])
  return released.flatMap((volume) => {
    const [namespace, claim = ''] = volume.claim?.split('/') ?? []
    // The engine may supply a namespace that Git does not show.
    const source = sources.find((one) => [namespace, ''].includes(one.namespace) && one.creates(claim))
    const isAwaited = volume.state === 'retained' && volume.succeeded !== true
    return source === undefined || !isAwaited ? [] : [startsEmpty(name, volume, source)]
  })
}

function startsEmpty(cluster: string, volume: ReleasedVolume, { file, line, certain }: ClaimSource): FileProblem {
  return {
    code: 'manifests.starts-empty',
    what: `the claim \`${volume.claim}\` ${certain ? 'comes' : 'may come'} back with a new volume, so its app would start empty. Its earlier data is in \`${volume.name}\`, which is ${describeKeeping(volume)}`,
    remedy: `To get the data back, run \`${restoreCommand(cluster, volume)}\` on the runner before you merge.`,
    retry: 'never',
    file,
    line,
    column: 1,
  }
}

function claimSources({ review, resolved, spec, previousSpec }: ReviewedCluster): readonly ClaimSource[] {
  const objects = resolved.flatMap(({ before, after }) => {
    const old = new Map(before.objects.map((object) => [object.id, object]))
    return after.objects.flatMap((object) => objectSources(old.get(object.id), object))
  })
  if (spec === undefined || previousSpec === undefined || spec === previousSpec) return objects
  const place = { file: clusterFile(review.cluster), line: 1 }
  return [...objects, ...chartSources(componentChartUses(previousSpec), componentChartUses(spec), place)]
}

function objectSources(previous: ManifestObject | undefined, object: ManifestObject): readonly ClaimSource[] {
  if (previous !== undefined && hasSameContent(previous, object)) return []
  const { name, namespace, file, line, body, charts } = object
  if (charts !== undefined) return chartSources(previous?.charts ?? [], charts, { file, line })
  if (previous !== undefined) return []
  const place = { file, line, namespace }
  switch (groupKind(body)) {
    case 'PersistentVolumeClaim':
      return [{ ...place, certain: true, creates: (claim) => claim === name }]
    case 'StatefulSet.apps':
      return listAt(body, 'spec', 'volumeClaimTemplates').map((template) => ({
        ...place,
        certain: true,
        creates: (claim) => claim.replace(/-\d+$/, '') === `${textAt(template, 'metadata', 'name')}-${name}`,
      }))
    default:
      return namespace === '' || lossOf(body) === undefined ? [] : [{ ...place, ...namedAfter(name) }]
  }
}

/** A change of values brings a claim back if its reverse would delete one. */
function chartSources(
  before: readonly ChartUse[],
  after: readonly ChartUse[],
  place: Pick<ClaimSource, 'file' | 'line'>,
): readonly ClaimSource[] {
  return after.flatMap((use) => {
    const old = before.find(({ releaseName }) => releaseName === use.releaseName)
    if (old !== undefined && chartRisk(use, old) === undefined) return []
    const overrides = use.values.map((values) => textAt(values, 'fullnameOverride'))
    return [{ ...place, namespace: use.namespace, ...namedAfter(use.releaseName, use.chart, ...overrides) }]
  })
}

function namedAfter(...names: readonly string[]): Pick<ClaimSource, 'certain' | 'creates'> {
  return { certain: false, creates: (claim) => names.some((name) => name !== '' && `-${claim}-`.includes(`-${name}-`)) }
}
