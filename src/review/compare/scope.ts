// Decides what a rollout has to watch. Each row of `RULES` is one way in which a commit reaches the cluster.
import { canonical } from '../../core/base/canonical.ts'
import { records, textAt, valueAt } from '../../core/base/records.ts'
import { groupKind, isSameJson } from '../../core/gitops/documents.ts'
import { configurationOf, isAmong, isConfiguration } from '../../core/health/configuration.ts'
import { reportsHealth } from '../../core/health/object-health.ts'
import { WORKLOAD_KINDS } from '../../core/health/workload.ts'
import {
  API_VERSION,
  type ObjectName,
  objectKey,
  ROLLOUT_LIMITS,
  type RolloutScope,
  type ScopeObject,
} from '../../core/model/rollout.ts'
import type { EngineName } from '../../core/spec/cluster-spec.ts'
import type { ManifestObject, ResolvedManifests, UnresolvedInput } from '../resolver/model.ts'
import { hasSameContent } from './changes.ts'
import { type Applier, byId, nameOf, type UnitMarks, UnitTable } from './scope-units.ts'

/** The two sides of a commit, indexed for the rules. */
interface Comparison {
  readonly before: ResolvedManifests
  readonly after: ResolvedManifests
  readonly old: ReadonlyMap<string, ManifestObject>
  readonly now: ReadonlyMap<string, ManifestObject>
  /** The objects that are new or different. */
  readonly edited: ReadonlySet<ManifestObject>
  /** The ConfigMaps and Secrets among them. */
  readonly editedConfiguration: readonly ManifestObject[]
  /** The keys of the Flux sources among them that name another chart or version. */
  readonly repointedSources: ReadonlySet<string>
  /** The inputs with unknown objects that only one side has in this form. */
  readonly newInputs: readonly UnresolvedInput[]
  readonly goneInputs: readonly UnresolvedInput[]
}

/** What a rule adds to the scope: the unit that applies something, and the object if it can be named. */
interface Finding {
  readonly owner: Applier | undefined
  readonly marks?: UnitMarks
  readonly object?: Omit<ScopeObject, 'unit'> | undefined
  /** The manifest after the commit, which may be a unit itself. */
  readonly manifest?: ManifestObject
}

type Rule = (comparison: Comparison) => readonly Finding[]

function rule<T>(
  among: (comparison: Comparison) => readonly T[],
  when: (item: T, comparison: Comparison) => boolean,
  finding: (item: T, comparison: Comparison) => Finding,
): Rule {
  return (comparison) =>
    among(comparison)
      .filter((item) => when(item, comparison))
      .map((item) => finding(item, comparison))
}

const currentObjects = ({ after }: Comparison): readonly ManifestObject[] => after.objects
const untouchedObjects = ({ after, edited }: Comparison): readonly ManifestObject[] =>
  after.objects.filter((object) => !edited.has(object))
const previousObjects = ({ before }: Comparison): readonly ManifestObject[] => before.objects
const newInputs = (comparison: Comparison): readonly UnresolvedInput[] => comparison.newInputs
const goneInputs = (comparison: Comparison): readonly UnresolvedInput[] => comparison.goneInputs

/** Where to look, the condition, and what is then watched. */
const RULES: readonly Rule[] = [
  rule(currentObjects, isEdited, changedObject),
  rule(untouchedObjects, readsEditedConfiguration, changedObject),
  rule(untouchedObjects, getsAnotherChart, changedObject),
  rule(newInputs, isBroken, invalidUnit),
  rule(newInputs, hidesObjects, opaqueUnit),
  rule(goneInputs, hidesObjects, opaqueUnit),
  rule(goneInputs, isRepaired, plainUnit),
  rule(previousObjects, isRemoved, removedObject),
]

/** The units and objects that differ between two resolutions, or `undefined` if none does. */
export function changedScope(
  engine: EngineName,
  root: ObjectName,
  before: ResolvedManifests,
  after: ResolvedManifests,
): RolloutScope | undefined {
  const comparison = compare(before, after)
  const units = new UnitTable(engine, root, after, comparison)
  const objects: ScopeObject[] = []
  const findings = RULES.flatMap((apply) => apply(comparison))
  for (const { owner, marks, object, manifest } of findings) {
    const unit = units.addApplier(owner, marks)
    if (object !== undefined) objects.push({ ...object, unit })
    if (manifest !== undefined) units.addIfUnit(manifest)
  }
  const unnamed = findings.filter(({ object, manifest }) => !object && manifest && !isWorkload(manifest)).length
  const nearby = nearbyReleases(comparison).slice(0, ROLLOUT_LIMITS.units).map(nameOf)
  const templated = findings
    .flatMap(({ manifest }) => (manifest?.id.includes('${') ? nameOf(manifest) : []))
    .slice(0, ROLLOUT_LIMITS.units)
  const containers = [...new Set(findings.flatMap(({ manifest }) => (manifest ? containerNames(manifest) : [])))].slice(
    0,
    ROLLOUT_LIMITS.units,
  )
  const names = {
    ...(nearby.length > 0 && { nearby }),
    ...(templated.length > 0 && { templated }),
    ...(containers.length > 0 && { containers }),
  }
  const scope = { engine, units: units.list, objects, ...names }
  return units.list.length === 0 ? undefined : limited(scope, unnamed)
}

function containerNames(object: ManifestObject): readonly string[] {
  return ['initContainers', 'containers']
    .flatMap((list) => records(valueAt(podTemplate(object), 'spec', list)))
    .map((container) => textAt(container, 'name').slice(0, ROLLOUT_LIMITS.name))
}

function nearbyReleases({ after, now, editedConfiguration }: Comparison): readonly ManifestObject[] {
  const namespaces = new Set(editedConfiguration.map(({ namespace }) => namespace))
  if (namespaces.size === 0) return []
  return after.objects.filter(
    (one) =>
      one.charts?.some(({ namespace }) => namespaces.has(namespace)) === true ||
      (namespaces.has(one.namespace) && isWorkload(one) && now.get(one.owner.id)?.kind === 'HelmRelease'),
  )
}

function compare(before: ResolvedManifests, after: ResolvedManifests): Comparison {
  const old = byId(before)
  const edited = after.objects.filter((object) => {
    const previous = old.get(object.id)
    return previous === undefined || !hasSameContent(previous, object)
  })
  const isRepointed = (source: ManifestObject): boolean =>
    source.id.includes('.source.toolkit.fluxcd.io/') && !isSameJson(chartOf(source), chartOf(old.get(source.id)))
  return {
    before,
    after,
    old,
    now: byId(after),
    edited: new Set(edited),
    editedConfiguration: edited.filter(isConfiguration),
    repointedSources: new Set(edited.filter(isRepointed).map(objectKey)),
    newInputs: inputsOnlyIn(after, before),
    goneInputs: inputsOnlyIn(before, after),
  }
}

const chartOf = (source: ManifestObject | undefined): readonly unknown[] =>
  ['url', 'ref', 'chart', 'version'].map((field) => valueAt(source?.body, 'spec', field))

function inputsOnlyIn(one: ResolvedManifests, other: ResolvedManifests): readonly UnresolvedInput[] {
  const keyOf = ({ name, scope, revision, owner }: UnresolvedInput): string =>
    canonical([name, scope, revision, owner?.id])
  const known = new Set(other.unresolved.map(keyOf))
  return one.unresolved.filter((input) => !known.has(keyOf(input)))
}

// Conditions

function isEdited(object: ManifestObject, { edited }: Comparison): boolean {
  return edited.has(object)
}

/**
 * Such a workload reloads it, or gets new pods from a generator's name suffix or from a reloader. Helm has nothing to upgrade
 * then, so the runner finds the workloads of a release in the cluster.
 */
function readsEditedConfiguration(object: ManifestObject, { editedConfiguration, now }: Comparison): boolean {
  const near = editedConfiguration.filter(({ namespace }) => namespace === object.namespace)
  if (near.length === 0 || !isWorkload(object) || now.get(object.owner.id)?.kind === 'HelmRelease') return false
  const used = configurationOf(object.body, object.namespace)
  return near.some((one) => isAmong(one, used))
}

function getsAnotherChart({ kind, body, namespace }: ManifestObject, { repointedSources }: Comparison): boolean {
  if (kind !== 'HelmRelease') return false
  const field = (key: string): string => textAt(body, 'spec', 'chartRef', key)
  return repointedSources.has(
    objectKey({ kind: field('kind'), namespace: field('namespace') || namespace, name: field('name') }),
  )
}

function isBroken({ reason }: UnresolvedInput): boolean {
  return reason === 'invalid' || reason === 'missing'
}

/** A chart, a remote base or the like, whose objects cannot be listed. */
function hidesObjects(input: UnresolvedInput): boolean {
  return !isBroken(input)
}

/** A repair counts even if it leaves the objects as they were. */
function isRepaired(input: UnresolvedInput, { after }: Comparison): boolean {
  return isBroken(input) && !after.unresolved.some((one) => one.name === input.name && isBroken(one))
}

/** The objects of a directory that no longer builds are not removed. */
function isRemoved({ id, owner }: ManifestObject, comparison: Comparison): boolean {
  const breaksOwner = (input: UnresolvedInput): boolean => isBroken(input) && input.owner?.id === owner.id
  return !comparison.now.has(id) && !comparison.newInputs.some(breaksOwner)
}

// Findings

/** A variable or a transformer may give it another name. Then all workloads of its unit are watched in its place. */
function changedObject(manifest: ManifestObject, { old }: Comparison): Finding {
  const { id, owner, transformers } = manifest
  const hasKnownName = !id.includes('${') && transformers.length === 0
  if (!hasKnownName) return { owner, manifest, marks: { opaque: isWorkload(manifest) } }
  const apiVersion = API_VERSION.exec(textAt(manifest.body, 'apiVersion'))?.[0]
  return {
    owner,
    manifest,
    object: { ...nameOf(manifest), ...(apiVersion && { apiVersion }), ...kept(old.get(id), manifest) },
  }
}

function removedObject(manifest: ManifestObject): Finding {
  return { owner: manifest.owner, object: { ...nameOf(manifest), removed: true } }
}

function invalidUnit({ owner }: UnresolvedInput): Finding {
  return { owner, marks: { invalid: true } }
}

function opaqueUnit({ owner }: UnresolvedInput): Finding {
  return { owner, marks: { opaque: true } }
}

function plainUnit({ owner }: UnresolvedInput): Finding {
  return { owner }
}

const isWorkload = ({ body, kind }: ManifestObject): boolean =>
  WORKLOAD_KINDS.includes(kind) && groupKind(body) === `${kind}.apps`

const podTemplate = ({ body }: ManifestObject): unknown => valueAt(body, 'spec', 'template')
const images = (workload: ManifestObject): readonly string[] =>
  ['initContainers', 'containers'].flatMap((field) =>
    records(valueAt(podTemplate(workload), 'spec', field)).map((container) => textAt(container, 'image')),
  )

function kept(previous: ManifestObject | undefined, object: ManifestObject): Pick<ScopeObject, 'keeps'> {
  // A patch may change what the body does not show.
  if (previous === undefined || !isWorkload(object) || !isSameJson(previous.patches, object.patches)) return {}
  if (isSameJson(podTemplate(previous), podTemplate(object))) return { keeps: 'pods' }
  return isSameJson(images(previous), images(object)) ? { keeps: 'images' } : {}
}

/** Keeps what is judged. Other objects only help to find the commit that an error is about. */
function limited(scope: RolloutScope, unnamed: number): RolloutScope {
  const isEssential = ({ kind }: ScopeObject): boolean => [...WORKLOAD_KINDS, 'SopsSecret'].includes(kind)
  const rank = (one: ScopeObject): number => (isEssential(one) ? 2 : Number(isConfiguration(one) || reportsHealth(one)))
  const count = ROLLOUT_LIMITS.units
  const units = scope.units
    .slice(0, count)
    .map((unit) => ((unit.parent ?? 0) < count ? unit : { ...unit, parent: undefined }))
  const objects = scope.objects.filter(({ unit }) => unit < count).toSorted((a, b) => rank(b) - rank(a))
  const dropped = objects.slice(ROLLOUT_LIMITS.objects)
  const isIncomplete = scope.units.length > count || dropped.some(isEssential)
  const unlisted = unnamed + dropped.filter(({ removed }) => !removed).length
  return {
    ...scope,
    units,
    objects: objects.slice(0, ROLLOUT_LIMITS.objects),
    ...(unlisted > 0 && { unlisted }),
    ...(isIncomplete && { incomplete: true }),
  }
}
