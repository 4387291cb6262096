import { canonical, digest } from '../../core/base/canonical.ts'
import { textAt } from '../../core/base/records.ts'
import type { DataLoss, ManifestChanges, ManifestChange } from '../../core/gitops/manifest-review.ts'
import { chartNotes, chartRisk } from '../resolver/charts/chart-values.ts'
import { releaseKey } from '../resolver/charts/values-errors.ts'
import { groupKind, isSameJson } from '../../core/gitops/documents.ts'
import { ENGINE_RULES } from '../resolver/engines.ts'
import {
  applicationSources,
  dataAnchors,
  deletesItsObjects,
  isOnRetainedVolume,
  lossOf,
  RETAINED,
  storageSize,
} from '../resolver/kinds.ts'
import type { ChartUse, ManifestObject, ResolvedManifests, UnresolvedInput } from '../resolver/model.ts'
import { doubtNotes, refusedFiles, refusedReleases } from './build-failures.ts'

export const NO_CHANGES: ManifestChanges = { losses: [], objects: [], notes: [] }

/** Compares what an engine applies before and after a change. */
export function compareManifests(before: ResolvedManifests, after: ResolvedManifests): ManifestChanges {
  const [old, now] = [indexed(before), indexed(after)]
  const removed = before.objects.filter(({ id }) => !now.objects.has(id))
  const deleted = new Set(removed.filter((object) => isPruned(object, old, now)))
  const containers = new Map([...deleted].flatMap((object) => containerKey(object).map((key) => [key, object])))
  const deletedContainer = ({ namespace, body }: ManifestObject): ManifestObject | undefined =>
    containers.size === 0
      ? undefined
      : (containers.get(`namespace ${namespace}`) ?? containers.get(`kind ${groupKind(body)}`))
  const changedInputs = after.unresolved.filter((input) => old.inputs.get(inputKey(input))?.revision !== input.revision)
  const obstacles = new Map(
    changedInputs.filter(({ reason }) => reason !== 'missing').map((input) => [input.name, input]),
  )
  const obstacleOf = ({ file, via }: ManifestObject): UnresolvedInput | undefined =>
    [file, ...via].map((path) => obstacles.get(path)).find((one) => one !== undefined)
  // A file that cannot be read may still hold its objects. Those with data need approval all the same.
  const isHidden = (object: ManifestObject): boolean => OPAQUE_EDITS.has(obstacleOf(object)?.reason ?? 'missing')

  const refused = refusedFiles(before, after)
  // The repair of a file that may hold data needs approval, so the change that breaks it does not.
  const isRefused = (object: ManifestObject | undefined): boolean => {
    const obstacle = object && obstacleOf(object)
    return obstacle?.mayHoldData === true && refused.has(obstacle.name)
  }

  // Values that cannot be read would look like values that were removed.
  const broken = refusedReleases(before, after)
  const isBroken = (name = '', namespace = ''): boolean => broken.has(releaseKey(name, namespace))

  const volumes = (name: string) => [old, now].map(({ objects }) => objects.get(`PersistentVolume//${name}`)?.body)
  const deletion = (object: ManifestObject, detail: string): DataLoss =>
    isOnRetainedVolume(object.body, volumes) ? loss(object, false, RETAINED) : loss(object, true, detail)

  const losses = before.objects.flatMap((object): readonly DataLoss[] => {
    const lost = lossOf(object.body)
    if (lost === undefined) return []
    if (deleted.has(object)) {
      if (isOnlyPointer(object) || isRefused(object)) return []
      const obstacle = obstacleOf(object)
      return [obstacle === undefined ? deletion(object, `with ${lost}`) : loss(object, false, describeInput(obstacle))]
    }
    const container = deletedContainer(object)
    if (isRefused(container)) return []
    const obstacle = container && isHidden(container) ? obstacleOf(container) : undefined
    if (obstacle !== undefined) return [loss(object, false, describeInput(obstacle))]
    if (container !== undefined) return [deletion(object, `with ${lost}, because its namespace or CRD is deleted`)]
    const successor = now.objects.get(object.id)
    if (successor?.charts?.some(({ releaseName, namespace }) => isBroken(releaseName, namespace)) === true) return []
    const risk = successor && replacementRisk(object, successor, old, now)
    return risk === undefined ? [] : [loss(object, false, risk, successor)]
  })
  const objects = [
    ...removed
      .filter((object) => !isHidden(object))
      .map((object) => change(deleted.has(object) || deletedContainer(object) ? 'removed' : 'retained', object)),
    ...after.objects.flatMap((object) => {
      const previous = old.objects.get(object.id)
      if (previous === undefined) return [change('added', object)]
      return hasSameContent(previous, object) ? [] : [change('changed', object)]
    }),
  ]
  const repaired = [...old.inputs.values()].filter((input) => isRepaired(input, now))
  // What these point to may have changed although they have not.
  const links = after.unresolved.filter(({ reason }) => reason === 'link' || reason === 'computed-path')
  const notes = [
    ...doubtNotes(before, after),
    ...[...links, ...changedInputs].map(
      (input) =>
        `${capitalize(describeInput(input))}, so ${input.reason === 'variables' ? 'a rename would go unnoticed' : 'its objects are not compared'}`,
    ),
    ...before.objects
      .flatMap(({ id, charts }) => chartPairs(charts, now.objects.get(id)?.charts))
      .flatMap(([one, other]) => (other ? chartNotes(one, other) : [])),
    ...before.objects.flatMap((object) => revisionNotes(object, now.objects.get(object.id))),
    ...repaired.map(({ name }) => `\`${name}\` was invalid before this change, so removals from it are not listed`),
  ]
  // The scope of a chart and of its templates starts with the release's name and namespace.
  const judged = [...old.inputs.values()].filter((input) =>
    now.inputs.has(inputKey(input))
      ? !isBroken(...input.scope.slice(0, 2))
      : !isRefused(old.objects.get(input.owner?.id ?? '')),
  )
  return {
    losses: [...losses, ...unresolvedLosses(judged, now), ...repairedValues(before, after)],
    objects,
    notes: [...new Set(notes)],
  }
}

/** Joins comparisons that may overlap. The first one to mention an object describes it. */
export function combineChanges(all: readonly ManifestChanges[]): ManifestChanges {
  const keyOf = ({ kind, name }: Pick<DataLoss, 'kind' | 'name'>): string => `${kind} ${name}`
  const append = <T extends Pick<DataLoss, 'kind' | 'name'>>(known: readonly T[], more: readonly T[]): readonly T[] => {
    const keys = new Set(more.length === 0 ? [] : known.map(keyOf))
    return [...known, ...more.filter((one) => !keys.has(keyOf(one)))]
  }
  return all.reduce((known, more) => ({
    losses: append(known.losses, more.losses),
    objects: append(known.objects, more.objects),
    notes: [...new Set([...known.notes, ...more.notes])],
  }))
}

/** A loss that is not tied to one object. Approving it covers only this `revision`. */
export function possibleLoss(fields: Pick<DataLoss, 'kind' | 'name' | 'detail' | 'file'>, revision: unknown): DataLoss {
  return { ...fields, certain: false, fingerprint: digest([fields.kind, fields.name, revision]) }
}

interface Index {
  readonly objects: ReadonlyMap<string, ManifestObject>
  readonly inputs: ReadonlyMap<string, UnresolvedInput>
  /** The unresolved inputs by name alone. */
  readonly named: ReadonlyMap<string, UnresolvedInput>
  readonly files: ReadonlySet<string>
  /** The IDs of objects whose own manifests were resolved. */
  readonly owners: ReadonlySet<string>
  /** False if the root is a Flux Kustomization in Git that does not prune. */
  readonly rootPrunes: boolean
}

function indexed({ objects, unresolved, files, root }: ResolvedManifests): Index {
  return {
    objects: new Map(objects.map((object) => [object.id, object])),
    inputs: new Map(unresolved.map((input) => [inputKey(input), input])),
    named: new Map(unresolved.map((input) => [input.name, input])),
    files: new Set(files),
    owners: new Set(objects.map(({ owner }) => owner.id || (root?.id ?? ''))),
    rootPrunes: root?.kind !== 'Kustomization' || textAt(root.body, 'spec', 'prune') === 'true',
  }
}

const inputKey = ({ name, scope }: UnresolvedInput): string => canonical([name, scope])
const isRepaired = ({ reason, name }: UnresolvedInput, { files, named }: Index): boolean =>
  reason === 'invalid' && files.has(name) && !named.has(name)
const contentOf = ({ body, patches, transformers }: ManifestObject): string => canonical([body, patches, transformers])
export const hasSameContent = (one: ManifestObject, other: ManifestObject): boolean =>
  isSameJson(one.body, other.body) &&
  isSameJson(one.patches, other.patches) &&
  isSameJson(one.charts, other.charts) &&
  isSameJson(one.transformers, other.transformers)
export const displayName = ({ namespace, name }: Pick<ManifestObject, 'namespace' | 'name'>): string =>
  namespace === '' ? name : `${namespace}/${name}`
const capitalize = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1)

function change(kind: ManifestChange['change'], object: ManifestObject): ManifestChange {
  return { change: kind, kind: object.kind, name: displayName(object), file: object.file }
}

function loss(object: ManifestObject, certain: boolean, detail: string, successor?: ManifestObject): DataLoss {
  const size = storageSize(object.body)
  const { id, kind, file } = object
  // Values may come from other objects, so the successor alone does not identify what happens to a chart.
  const fingerprint = digest([
    id,
    size,
    certain,
    successor && contentOf(successor),
    ...(successor?.charts ? [detail] : []),
  ])
  return { kind, name: displayName(object), ...(size !== undefined && { size }), certain, detail, file, fingerprint }
}

/** Kubernetes deletes the objects in a deleted namespace and those of a deleted CRD, whatever their marks. */
function containerKey({ body, name }: ManifestObject): readonly string[] {
  if (groupKind(body) === 'Namespace') return [`namespace ${name}`]
  if (groupKind(body) !== 'CustomResourceDefinition.apiextensions.k8s.io') return []
  return [`kind ${textAt(body, 'spec', 'names', 'kind')}.${textAt(body, 'spec', 'group')}`]
}

/** The engine reads the no-prune mark from the live object, so only a mark from before the change counts. */
function isPruned({ body, owner }: ManifestObject, old: Index, now: Index): boolean {
  const rules = ENGINE_RULES[owner.engine]
  if (owner.id === '') return (old.rootPrunes || now.rootPrunes) && !rules.retains(body, false)
  const [previous, current] = [old.objects.get(owner.id), now.objects.get(owner.id)]
  if (previous !== undefined && current === undefined)
    return owner.cascades && !rules.retains(body, true) && isPruned(previous, old, now)
  const prunes = owner.engine === 'flux' && current ? textAt(current.body, 'spec', 'prune') === 'true' : owner.prunes
  return prunes && !rules.retains(body, false)
}

/**
 * True for a Kustomization or Application whose deletion loses nothing by itself: it leaves its objects in place, or it
 * is generated and its objects are compared one by one. A user's Application may have got its finalizer outside Git.
 */
function isOnlyPointer(object: ManifestObject): boolean {
  const { body, owner } = object
  const isFlux = groupKind(body) === 'Kustomization.kustomize.toolkit.fluxcd.io'
  if (!isFlux && groupKind(body) !== 'Application.argoproj.io') return false
  const isGenerated =
    owner.id.startsWith('ApplicationSet.') || textAt(body, 'metadata', 'annotations', 'slipway.dev/component') !== ''
  if (!deletesItsObjects(body)) return isFlux || isGenerated
  return isGenerated && (isFlux || isFollowedApplication(object))
}

/** Pairs each chart of an object with what becomes of it. The sources of an Application may be reordered. */
function chartPairs(
  before: readonly ChartUse[] = [],
  after: readonly ChartUse[] = [],
): readonly (readonly [ChartUse, ChartUse | undefined])[] {
  return before.map((one) => {
    const same = after.filter(({ chart }) => chart === one.chart)
    const position = before.filter(({ chart }) => chart === one.chart).indexOf(one)
    const named = same.filter(({ releaseName }) => releaseName === one.releaseName)
    return [one, named.length === 1 ? named[0] : same[position]]
  })
}

/** Why an object that stays in Git may still lose its data. */
function replacementRisk(before: ManifestObject, after: ManifestObject, old: Index, now: Index): string | undefined {
  const moves = before.owner.id !== after.owner.id || before.owner.release !== after.owner.release
  if (moves && isPruned(before, old, now))
    return 'it moves to another Kustomization, Application or bundle, and the old one may prune it first'
  if (!isSameJson(before.transformers, after.transformers))
    return 'a kustomize transformer, replacement or unread patch that can rename it or its claims has changed'
  const rules = ENGINE_RULES[after.owner.engine]
  if ((rules.recreates(before.body) || rules.recreates(after.body)) && !hasSameContent(before, after))
    return 'its sync options make the engine delete and recreate it'
  const risks = chartPairs(before.charts, after.charts).flatMap(
    ([one, other]) => chartRisk(one, other ?? { ...one, chart: '' }) ?? [],
  )
  return anchorRisk(before, after, old, now) ?? (risks.join('; ') || undefined)
}

function anchorRisk(before: ManifestObject, after: ManifestObject, old: Index, now: Index): string | undefined {
  if (before.body === after.body) return undefined
  if (before.kind === 'PersistentVolumeClaim' && !isForced(after, now)) return undefined
  const followed = old.owners.has(before.id) || isFollowedApplication(before)
  const anchors = new Set(dataAnchors(after.body, followed))
  const gone = dataAnchors(before.body, followed).find((anchor) => !anchors.has(anchor))
  return gone && `its \`${gone.split(' ')[0]}\` changes, which deletes what it holds now`
}

/** True for an Application whose sources are all known directories of this repository. */
function isFollowedApplication({ body, charts }: ManifestObject): boolean {
  if (groupKind(body) !== 'Application.argoproj.io' || charts !== undefined) return false
  return applicationSources(body['spec']).every((source) => !textAt(source, 'path').includes('{{'))
}

/** Directories are read at the commit under review, whichever branch or tag an Application names. */
function revisionNotes(before: ManifestObject, after: ManifestObject | undefined): readonly string[] {
  if (after === undefined || !isFollowedApplication(after)) return []
  const revisions = ({ body }: ManifestObject): readonly string[] =>
    applicationSources(body['spec']).map((source) => textAt(source, 'targetRevision'))
  const known = new Set(['', 'HEAD', 'main', 'master', ...revisions(before)])
  return revisions(after).every((revision) => known.has(revision))
    ? []
    : [`The Application \`${after.name}\` switches to another branch, tag or commit, whose objects are not compared`]
}

function isForced({ body, owner }: ManifestObject, now: Index): boolean {
  return ENGINE_RULES[owner.engine].forces(body) || textAt(now.objects.get(owner.id)?.body, 'spec', 'force') === 'true'
}

/** Edits to these cannot be reviewed. A new version of a remote base or a chart is an ordinary upgrade. */
const OPAQUE_EDITS: ReadonlySet<UnresolvedInput['reason']> = new Set(['unread', 'template', 'invalid', 'link'])

function unresolvedLosses(inputs: readonly UnresolvedInput[], now: Index): readonly DataLoss[] {
  const revisions = new Set([...now.inputs.values()].map(({ revision, scope }) => canonical([revision, scope])))
  return inputs.flatMap((input) => {
    const successor = now.inputs.get(inputKey(input))
    const risk = input.chart && successor?.chart && chartRisk(input.chart, successor.chart)
    if (risk !== undefined) {
      const name = [input.chart?.namespace, input.chart?.releaseName].filter(Boolean).join('/')
      return [possibleLoss({ kind: 'Helm release', name, detail: risk, file: input.file }, risk)]
    }
    // An unchanged file may have moved. A link that moves points elsewhere.
    const isUnchanged =
      input.reason === 'link'
        ? successor?.revision === input.revision
        : input.revision !== '' && revisions.has(canonical([input.revision, input.scope]))
    if (!input.mayHoldData || isUnchanged) return []
    if (successor !== undefined && !OPAQUE_EDITS.has(input.reason)) return []
    if (isRepaired(input, now)) return [repairLoss(input, now)]
    const what = successor !== undefined ? 'changed' : now.named.has(input.name) ? 'renamed or patched' : 'removed'
    const detail = `${describeInput(input)}, and its objects are ${what}`
    const revision = [input.revision, input.scope, now.named.get(input.name)?.revision]
    return [possibleLoss({ kind: 'the objects of', name: input.name, detail, file: input.file }, revision)]
  })
}

/** The cluster still has the objects from before the file broke, and neither side of this change shows those. */
function repairLoss(input: UnresolvedInput, now: Index): DataLoss {
  const { name, file, owner } = input
  const detail = `\`${name}\` was invalid, so the engine may delete what its last valid version had and the repair lacks`
  const objects = [...now.objects.values()]
    .filter((object) => [object.file, ...object.via].includes(name) && lossOf(object.body) !== undefined)
    .map((object) => [object.id, contentOf(object), object.charts])
  const inputs = [...now.inputs.values()]
    .filter((one) => one.mayHoldData && one.owner?.id === owner?.id)
    .map((one) => [inputKey(one), one.revision])
  return possibleLoss({ kind: 'the objects of', name, detail, file }, [input.revision, objects, inputs])
}

/** The same for a release whose values were invalid. The change that broke them needed no approval either. */
function repairedValues(before: ResolvedManifests, after: ResolvedManifests): readonly DataLoss[] {
  const brokenIn = ({ errors }: ResolvedManifests): ReadonlyMap<string, string> =>
    new Map(errors.filter(({ reason }) => reason === 'values').map(({ directory, file }) => [directory, file]))
  const stillBroken = brokenIn(after)
  return [...brokenIn(before)].flatMap(([name, file]) => {
    const uses = [
      ...after.objects.flatMap(({ charts = [] }) => charts),
      ...after.unresolved.flatMap(({ chart, installs }) => chart ?? installs?.use ?? []),
    ].filter(({ releaseName, namespace }) => releaseKey(releaseName, namespace) === name)
    if (stillBroken.has(name) || uses.length === 0) return []
    const detail = 'its values were invalid, so the repair cannot be compared with those that it runs with'
    return possibleLoss({ kind: 'Helm release', name, detail, file }, uses)
  })
}

function describeInput({ reason, name, file, line }: UnresolvedInput): string {
  const descriptions: Readonly<Record<UnresolvedInput['reason'], string>> = {
    remote: `the remote base \`${name}\` is not downloaded`,
    chart: `the Helm chart \`${name}\` is not rendered`,
    plugin: `the generator \`${name}\` is not run`,
    template: `the template \`${name}\` is not rendered`,
    encrypted: `the kinds and names in \`${name}\` are encrypted`,
    invalid: `\`${name}\` is invalid at line ${line}`,
    unread: `\`${name}\` is beyond the limits on what is read`,
    missing: `\`${name}\`${file === name ? '' : `, which \`${file}\` refers to,`} is missing`,
    link: `the symbolic link or submodule \`${name}\` is not followed`,
    variables: `the variables in \`${name}\` are secret or not in Git, and may be part of a name`,
    'computed-path': `the path \`${name}\` in \`${file}\` cannot be computed`,
  }
  return descriptions[reason]
}
