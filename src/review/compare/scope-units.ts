import { groupKind } from '../../core/gitops/documents.ts'
import { type ObjectName, objectKey, ROLLOUT_LIMITS, type ScopeUnit } from '../../core/model/rollout.ts'
import type { EngineName } from '../../core/spec/cluster-spec.ts'
import type { ManifestObject, Owner, ResolvedManifests } from '../resolver/model.ts'
import { hasSameContent } from './changes.ts'

const UNIT_KINDS: Readonly<Record<EngineName, readonly string[]>> = {
  flux: ['Kustomization.kustomize.toolkit.fluxcd.io', 'HelmRelease.helm.toolkit.fluxcd.io'],
  argocd: ['Application.argoproj.io'],
  fleet: ['GitRepo.fleet.cattle.io'],
}

export type Applier = Pick<Owner, 'id' | 'release'>
export type UnitMarks = Partial<Pick<ScopeUnit, 'parent' | 'followsGit' | 'opaque' | 'indirect' | 'invalid'>>
type Objects = ReadonlyMap<string, ManifestObject>

const ROOT: Applier = { id: '' }

export const byId = ({ objects }: ResolvedManifests): Objects => new Map(objects.map((object) => [object.id, object]))

export const nameOf = ({ kind, namespace, name }: ObjectName): ObjectName => ({
  kind: kind.slice(0, 63),
  namespace: namespace.slice(0, 253),
  name: name.slice(0, 253),
})

/** Collects the units that a change touches, each once. */
export class UnitTable {
  readonly list: ScopeUnit[] = []
  readonly #indexes = new Map<string, number>()
  readonly #engine: EngineName
  readonly #root: ObjectName
  readonly #old: Objects
  readonly #now: Objects
  /** The owners of anything that was read from the repository, with their Fleet bundles. */
  readonly #owners: ReadonlySet<string>

  constructor(
    engine: EngineName,
    root: ObjectName,
    after: ResolvedManifests,
    { old, now }: Record<'old' | 'now', Objects>,
  ) {
    this.#engine = engine
    this.#root = root
    this.#old = old
    this.#now = now
    const owners = [...after.objects, ...after.unresolved].flatMap(({ owner }) => owner ?? [])
    this.#owners = new Set(owners.flatMap(({ id, release }) => [id, `${id} ${release}`]))
  }

  /** Adds the nearest unit that still exists above an object, and returns its index. */
  addApplier(owner: Applier = ROOT, marks: UnitMarks = {}): number {
    const object = this.#now.get(owner.id)
    // Its chart is in this repository.
    if (object?.kind === 'HelmRelease') return this.#add(object, { indirect: true })
    if (owner.id === ROOT.id) return this.#add(this.#root, marks, this.#bundleOf(owner))
    if (object !== undefined && this.#isUnit(object)) return this.#add(object, marks, this.#bundleOf(owner))
    return this.addApplier((object ?? this.#old.get(owner.id))?.owner)
  }

  /** Adds a unit whose own manifest, chart or values have changed. Any other object is ignored. */
  addIfUnit(object: ManifestObject): void {
    if (!this.#isUnit(object)) return
    const previous = this.#old.get(object.id)
    const hasSameManifest =
      previous !== undefined && hasSameContent({ ...previous, charts: [] }, { ...object, charts: [] })
    this.#add(object, {
      ...(!this.#isRoot(object) && { parent: this.addApplier(object.owner) }),
      // Argo CD names the commit of a values file among its revisions. helm-controller names nothing.
      ...(object.kind === 'HelmRelease' && { indirect: hasSameManifest || undefined }),
      ...(object.kind === 'Application' && hasSameManifest && { followsGit: true }),
      // The workloads of a directory in this repository are compared one by one.
      opaque: object.charts !== undefined || !this.#readsRepository(object),
    })
  }

  #add(unit: ObjectName & { readonly id?: string }, marks: UnitMarks, bundle?: string): number {
    const name = nameOf(unit)
    const key = `${objectKey(name)} ${bundle}`
    const index = this.#indexes.get(key) ?? this.list.length
    const isRelease = name.kind === 'HelmRelease'
    const known = this.list[index] ?? {
      ...name,
      ...(bundle !== undefined && { bundle: bundle.slice(0, ROLLOUT_LIMITS.name) }),
      followsGit: !isRelease && this.#readsRepository(unit),
      opaque: isRelease,
    }
    this.#indexes.set(key, index)
    this.list[index] = { ...known, ...marks, opaque: known.opaque || marks.opaque === true }
    return index
  }

  #isUnit({ body }: ManifestObject): boolean {
    return UNIT_KINDS[this.#engine].includes(groupKind(body))
  }

  #isRoot(unit: ObjectName): boolean {
    return objectKey(unit) === objectKey(this.#root)
  }

  #readsRepository(unit: ObjectName & { readonly id?: string }): boolean {
    return this.#isRoot(unit) || this.#owners.has(unit.id ?? ROOT.id)
  }

  /** A bundle that is gone has no status, so its GitRepo stands for it. */
  #bundleOf({ id, release }: Applier): string | undefined {
    return this.#engine === 'fleet' && this.#owners.has(`${id} ${release}`) ? release : undefined
  }
}
