// Turns the faults in the values of releases into errors, unless the engine may read something else.
import { textAt, valueAt } from '../../../core/base/records.ts'
import { applicationSources } from '../kinds.ts'
import type { ChartUse, ManifestObject, ResolvedManifests, UnresolvedInput, ValuesFault } from '../model.ts'
import type { ManifestReader } from '../reader.ts'
import { fluxChartOf } from './locations.ts'

type Objects = ReadonlyMap<string, ManifestObject>
type Place = Pick<ManifestObject, 'file' | 'line'>

/** Stands for the directory in the errors of a release. */
export const releaseKey = (name: string, namespace: string): string => [namespace, name].filter(Boolean).join('/')

const FAULTS: Readonly<Record<Exclude<ValuesFault['reason'], 'doubtful'>, string>> = {
  syntax: 'is not valid YAML',
  shape: 'is not a mapping of keys to values',
  missing: 'does not exist',
}

export function valuesErrors(
  reader: ManifestReader,
  objects: Objects,
  unresolved: readonly UnresolvedInput[],
): ResolvedManifests['errors'] {
  const errorsOf = (use: ChartUse, owner: ManifestObject | undefined, places: readonly Place[]) =>
    use.unread.flatMap(({ name, fault }) => {
      if (fault === undefined || fault.reason === 'doubtful') return []
      if (owner !== undefined && isExcused(fault, owner, objects)) return []
      const release = releaseKey(use.releaseName, use.namespace)
      return {
        reason: 'values' as const,
        what: `\`${name}\`, with the values of \`${use.releaseName}\`, ${FAULTS[fault.reason]}`,
        directory: release,
        ...placeOf(reader, fault.text, fault.place === undefined ? places : [fault.place]),
        ...(fault.reason === 'missing' && { path: name }),
      }
    })
  return [
    ...[...objects.values()].flatMap((one) => one.charts?.flatMap((use) => errorsOf(use, one, [one])) ?? []),
    ...unresolved.flatMap((input) => {
      if (input.installs === undefined) return []
      const owner = objects.get(input.owner?.id ?? '')
      return errorsOf(input.chart ?? input.installs.use, owner, owner === undefined ? [input] : [owner, input])
    }),
  ]
}

/** The first line with a text, at or after one of some places. */
export function placeOf(reader: ManifestReader, text: string, places: readonly Place[]): Place {
  const found = places.flatMap(({ file, line }) => {
    const lines = (reader.text(file) ?? '').split('\n').slice(line - 1)
    reader.spend(lines.length / 10)
    const offset = lines.findIndex((one) => one.includes(text))
    return offset < 0 ? [] : { file, line: line + offset }
  })
  const { file = '', line = 1 } = found[0] ?? places[0] ?? {}
  return { file, line }
}

export const DEFAULT_REVISIONS = ['', 'HEAD', 'main', 'master']

/** True if the engine may read another file, or can do without it. */
function isExcused({ reason, place }: ValuesFault, owner: ManifestObject, objects: Objects): boolean {
  const spec = owner.body['spec']
  const isMissing = reason === 'missing'
  if (place === undefined && owner.approximation === 'transformers') return true
  switch (owner.kind) {
    case 'Application':
      return applicationSources(spec).some(
        (source) =>
          valueAt(source, 'plugin') !== undefined ||
          (isMissing && valueAt(source, 'helm', 'ignoreMissingValueFiles') === true) ||
          (isMissing &&
            textAt(source, 'chart') === '' &&
            !DEFAULT_REVISIONS.includes(textAt(source, 'targetRevision'))),
      )
    case 'HelmRelease':
      return (
        isMissing && valueAt(fluxChartOf(spec, owner.namespace, objects).template, 'ignoreMissingValuesFiles') === true
      )
    default:
      return isMissing && owner.kind === 'HelmOp'
  }
}
