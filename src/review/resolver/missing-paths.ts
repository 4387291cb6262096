// An engine applies and prunes nothing for an object whose path does not exist, as after a directory was renamed.
import { joinPath } from '../../core/base/paths.ts'
import { textAt, valueAt } from '../../core/base/records.ts'
import { DEFAULT_REVISIONS, placeOf } from './charts/values-errors.ts'
import { applicationSources } from './kinds.ts'
import type { ManifestObject, ResolvedManifests, UnresolvedInput } from './model.ts'
import type { ManifestReader } from './reader.ts'

type Objects = ReadonlyMap<string, ManifestObject>

/** An error for each Flux Kustomization, HelmRelease and Application that names a directory that is not in Git. */
export function missingPaths(
  reader: ManifestReader,
  objects: Objects,
  unresolved: readonly UnresolvedInput[],
): ResolvedManifests['errors'] {
  return unresolved.flatMap(({ reason, name: path, owner: { id = '' } = {} }) => {
    const owner = reason === 'missing' ? objects.get(id) : undefined
    if (owner === undefined || !isExact(owner) || reader.isFile(path) || reader.below(path).length > 0) return []
    if (!pathsOf(owner, objects).some((one) => joinPath('', one) === path) || !/^[\w./ -]+$/.test(path)) return []
    const what = `${owner.kind} \`${owner.name}\` names this directory, which does not exist`
    return { reason: 'path' as const, what, directory: path, path, ...placeOf(reader, path, [owner]) }
  })
}

const isExact = ({ approximation, body, owner }: ManifestObject): boolean =>
  approximation !== 'transformers' &&
  valueAt(body, 'spec', 'suspend') !== true &&
  !owner.id.startsWith('ApplicationSet.')

/** The paths that an object reads from the default branch as it is in Git. */
function pathsOf({ kind, body }: ManifestObject, objects: Objects): readonly string[] {
  const spec = body['spec']
  if (kind === 'Application')
    return applicationSources(spec)
      .filter((source) => DEFAULT_REVISIONS.includes(textAt(source, 'targetRevision')))
      .map((source) => textAt(source, 'path'))
  const [holder, field] = kind === 'HelmRelease' ? [valueAt(spec, 'chart', 'spec'), 'chart'] : [spec, 'path']
  const source = (key: string): string => textAt(holder, 'sourceRef', key)
  const hasOtherFiles = (one: ManifestObject): boolean =>
    one.kind === 'GitRepository' && one.name === source('name') && !isDefaultBranch(one.body['spec'])
  return source('kind') !== 'GitRepository' || [...objects.values()].some(hasOtherFiles) ? [] : [textAt(holder, field)]
}

function isDefaultBranch(spec: unknown): boolean {
  const ref = (key: string): string => textAt(spec, 'ref', key)
  const revisions = [ref('branch'), ref('name').replace(/^refs\/heads\//, ''), ref('tag'), ref('semver'), ref('commit')]
  return valueAt(spec, 'include') === undefined && revisions.every((one) => DEFAULT_REVISIONS.includes(one))
}
