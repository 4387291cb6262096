import type { FileProblem } from '../../core/base/problem.ts'
import type { ClusterSpec } from '../../core/spec/cluster-spec.ts'
import { isBuiltIn } from '../resolver/kinds.ts'
import type { ChartUse, ResolvedManifests } from '../resolver/model.ts'
import { resolveChange } from '../resolver/resolve.ts'
import { type Demand, demandsIn, demandsOf } from './demands.ts'
import { withinBudget } from './manifest-files.ts'
import { inThisCluster } from './mistakes.ts'
import type { ReviewedCluster, WarningContext } from './model.ts'
import { qualifiedName } from './needs.ts'
import { Providers } from './providers.ts'
import { type Addon, SHORTFALLS } from './shortfalls.ts'

/** Demands that are looked into. */
const MAX_DEMANDS = 200

const keyOf = ({ kind, name }: Demand): string => `${kind} ${name}`
const chartDemands = (spec: ClusterSpec | undefined): readonly (Demand & { readonly chart: string })[] =>
  Object.entries(spec?.charts ?? {}).flatMap(([chart, { values }]) =>
    demandsIn(values).map((one) => ({ ...one, chart })),
  )

/** The addresses, NFS volumes, devices and nodes that a change starts to use, and that a cluster built by Slipway lacks. */
export async function unmetDemands(
  context: WarningContext,
  { spec, previousSpec, sync, resolved: [whole] }: ReviewedCluster,
): Promise<readonly FileProblem[]> {
  if (spec === undefined || spec.imported !== undefined || sync === undefined) return []
  // What the default branch already uses may have been provided by hand.
  const known = new Set(chartDemands(previousSpec).map(keyOf))
  const ofCharts = chartDemands(spec).filter((one) => !known.has(keyOf(one)))
  if (whole === undefined && ofCharts.length === 0) return []
  // The review does not read the manifests if only the spec changes, but they may hold a pool or a plugin.
  const side = (repository: WarningContext['after']) => ({ repository, target: sync.target })
  const sides = whole
    ? [whole.before, whole.after]
    : await withinBudget(() => resolveChange(side(context.before), side(context.after), context.parser))
  const [before, after] = sides?.map(inThisCluster) ?? []
  if (before === undefined || after === undefined) return []
  for (const one of before.objects.flatMap(demandsOf)) known.add(keyOf(one))

  const { file } = sync
  const texts = ofCharts.length === 0 ? undefined : await withinBudget(() => context.after.read([file]))
  const lineOf = (chart: string): number =>
    (texts?.get(file) ?? '').split('\n').findIndex((line) => line.trimStart().startsWith(`${chart}:`)) + 1 || 1
  const demands = [
    ...ofCharts.map((one) => ({
      ...one,
      by: { kind: 'chart', namespace: '', name: one.chart, file, line: lineOf(one.chart) },
    })),
    ...after.objects.flatMap((by) => demandsOf(by).map((one) => ({ ...one, by }))),
  ].filter((one) => !known.has(keyOf(one)))
  if (demands.length === 0) return []
  const addons = addonsOf(spec, after)
  const isOpen = new Providers(after, spec).isOpen || after.unresolved.some(({ reason }) => reason === 'template')
  const distinct = [...new Map(demands.map((one) => [keyOf(one), one])).values()].slice(0, MAX_DEMANDS)
  return distinct.flatMap(({ kind, name, by }) => {
    const mayBeProvided = isOpen && (kind === 'address' || kind === 'device')
    const shortfall = mayBeProvided ? undefined : SHORTFALLS[kind](name, spec, addons)
    if (shortfall === undefined) return []
    const what = `${by.kind} \`${qualifiedName(by)}\` ${shortfall.what}`
    return [{ ...shortfall, what, retry: 'never', file: by.file, line: by.line, column: 1 } as const]
  })
}

function addonsOf({ charts = {} }: ClusterSpec, { objects, unresolved }: ResolvedManifests): readonly Addon[] {
  const addon = (name: string, content: unknown): Addon => ({ name, content: JSON.stringify(content ?? '') })
  const release = (use: ChartUse): Addon => addon(`${use.origin} ${use.chart} ${use.releaseName}`, use.values)
  return [
    ...Object.entries(charts).map(([name, one]) => addon(`${one.repository} ${one.chart ?? ''} ${name}`, one.values)),
    ...[...objects.flatMap((one) => one.charts ?? []), ...unresolved.flatMap((one) => one.chart ?? [])].map(release),
    ...objects
      .filter(({ kind, body }) => kind === 'DaemonSet' || kind === 'DeviceClass' || !isBuiltIn(body))
      .map(({ id, body }) => addon(id, body)),
  ]
}
