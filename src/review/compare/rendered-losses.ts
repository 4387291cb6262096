// What an upgrade of a release loses, from its objects as they render before and after.
import { type Fields, listAt, textAt } from '../../core/base/records.ts'
import { groupKind } from '../../core/gitops/documents.ts'
import type { ChartRelease } from '../../core/model/previews/chart-release.ts'
import type { RenderedLoss } from '../../core/model/previews/preview.ts'
import type { EngineName } from '../../core/spec/cluster-spec.ts'
import { ENGINE_RULES } from '../resolver/engines.ts'
import { isOnRetainedVolume, lossOf, RETAINED, storageSize } from '../resolver/kinds.ts'

export interface RenderedRelease {
  readonly release: ChartRelease
  /** Each names its namespace, unless it is cluster-scoped. */
  readonly objects: readonly Fields[]
}

export interface RenderedLosses {
  readonly losses: readonly RenderedLoss[]
  /** Claims that stay in the cluster unused: one sentence each, without final punctuation. */
  readonly notes: readonly string[]
}

const CLAIM = 'PersistentVolumeClaim'

const annotation = (object: Fields, key: string): string => textAt(object, 'metadata', 'annotations', key)
const nameOf = (object: Fields): string =>
  [textAt(object, 'metadata', 'namespace'), textAt(object, 'metadata', 'name')].filter(Boolean).join('/')
export const renderedId = (object: Fields): string => `${groupKind(object)} ${nameOf(object)}`

/** Compares two renders of one release. Helm deletes what its new manifest lacks, even if something else declares it. */
export function renderedLosses(engine: EngineName, before: RenderedRelease, after: RenderedRelease): RenderedLosses {
  const old = new Set(before.objects.map(renderedId))
  const now = new Map(after.objects.map((object) => [renderedId(object), object]))
  // A hook is not part of the release, so an upgrade does not delete it.
  const owned = before.objects.filter((object) => annotation(object, 'helm.sh/hook') === '')
  const removed = owned.filter((object) => !now.has(renderedId(object)))
  const added = after.objects.filter((object) => !old.has(renderedId(object)))
  const newName = (object: Fields): string | undefined => {
    const [gone = [], fresh = []] = [removed, added].map((all) => all.filter((one) => one['kind'] === object['kind']))
    return gone.length === 1 && fresh.length === 1 ? nameOf(fresh[0] ?? {}) : undefined
  }
  const isKept = (object: Fields): boolean =>
    before.release.installedByHelm
      ? annotation(object, 'helm.sh/resource-policy').trim().toLowerCase() === 'keep'
      : ENGINE_RULES[engine].retains(object, false)

  const volumes = (name: string) =>
    [before, after].map(({ objects }) => objects.find((one) => renderedId(one) === `PersistentVolume ${name}`))

  const losses: RenderedLoss[] = []
  const notes: string[] = []
  for (const object of owned) {
    const successor = now.get(renderedId(object))
    const lost = lossOf(object)
    const subject = { kind: textAt(object, 'kind'), name: nameOf(object), size: storageSize(object) }
    const renamed = successor === undefined ? newName(object) : undefined
    const cause =
      renamed === undefined
        ? 'the chart no longer renders it'
        : `the chart now names it \`${renamed}\`, which starts empty`
    if (successor === undefined && lost !== undefined && isKept(object)) {
      if (groupKind(object) === CLAIM) notes.push(`The claim \`${subject.name}\` is kept with its data, but ${cause}`)
    } else if (successor === undefined && lost !== undefined) {
      const certain = !isOnRetainedVolume(object, volumes)
      losses.push({ ...subject, certain, detail: certain ? `with ${lost}: ${cause}` : `${cause}; ${RETAINED}` })
    } else if (groupKind(object) === 'StatefulSet.apps') {
      const remaining = claimTemplates(successor)
      const gone = claimTemplates(object).filter((name) => !remaining.includes(name))
      const names = gone.map((name) => `\`${name}-${textAt(object, 'metadata', 'name')}-*\``).join(', ')
      const why = successor === undefined ? cause : 'its `volumeClaimTemplates` change'
      if (gone.length > 0)
        losses.push({ ...subject, certain: false, detail: `${why}, so no pod mounts the claims ${names} any more` })
    } else if (successor !== undefined && lost !== undefined && lossOf(successor) === undefined)
      losses.push({ ...subject, certain: false, detail: `it no longer requests storage, which abandons ${lost}` })
  }
  const rank = ({ kind, certain }: RenderedLoss): number => (certain ? 0 : 2) + (kind === CLAIM ? 0 : 1)
  return { losses: losses.toSorted((a, b) => rank(a) - rank(b)), notes }
}

function claimTemplates(statefulSet: Fields | undefined): readonly string[] {
  return listAt(statefulSet, 'spec', 'volumeClaimTemplates').map((template) => textAt(template, 'metadata', 'name'))
}
