import { type EngineUnit, unitWithParts } from '../../../src/core/health/engine-status.ts'
import { keyOf } from '../../../src/core/health/workload.ts'
import type { Component, KubeObject } from '../../../src/core/model/component.ts'
import type { GitopsEngine, WatchedObject } from '../../../src/core/model/gitops-engine.ts'
import type { NamedUnit, ObjectQuery } from '../../../src/core/model/unit.ts'
import type { KubeApi } from '../../clients/kube-api.ts'
import { listingReader, selectiveReader } from '../rollout/reader.ts'

/** A unit, followed by its parts. */
export type UnitWithParts = readonly [NamedUnit, ...NamedUnit[]]

/** The objects that exist, in the given order. */
export async function readExisting(kube: KubeApi, refs: readonly WatchedObject[]): Promise<readonly KubeObject[]> {
  return (await Promise.all(refs.map((ref) => kube.get(ref)))).filter((object) => object !== undefined)
}

/**
 * The root unit, then the units of components, from objects that were read by name. The root is missing if it does not exist.
 * @param roots - The root unit and its source.
 * @param components - Their units, or for Fleet the root's BundleDeployments.
 */
export function namedUnits(
  { units }: Pick<GitopsEngine, 'units'>,
  roots: readonly KubeObject[],
  components: readonly KubeObject[] = [],
): { readonly root: NamedUnit | undefined; readonly others: readonly NamedUnit[] } {
  const unit = roots.find(({ kind }) => kind === units.root.kind)
  const isUnit = ({ kind }: KubeObject): boolean => Object.hasOwn(units.kinds, kind)
  const related = [...roots, ...components].filter((one) => one !== unit && !isUnit(one))
  const [root, ...parts] = unit === undefined ? [] : unitWithParts(units, { unit, related })
  const others = components.filter(isUnit).flatMap((one) => unitWithParts(units, { unit: one, related: [] }))
  return { root, others: [...parts, ...others] }
}

/**
 * Every unit in the cluster, from one list of each kind. The root comes first if it exists.
 * @param roots - The root unit and its source. Only the root reports that source's failure.
 */
export async function listAllUnits(
  { units }: Pick<GitopsEngine, 'units'>,
  roots: readonly KubeObject[],
  kube: KubeApi,
): Promise<readonly UnitWithParts[]> {
  const [listing, selective] = [listingReader(kube), selectiveReader(kube)]
  // The role for the status may get a GitRepository, but list nothing besides units.
  const find = (query: ObjectQuery): Promise<readonly KubeObject[]> =>
    query.name === undefined || query.optional === true
      ? listing.find({ ...query, optional: true })
      : selective.find(query)
  const kinds = Object.entries(units.kinds).map(([kind, apiVersion]) => listing.find({ apiVersion, kind }))
  const rootKeys = new Set(roots.map(keyOf))
  const isOther = (object: KubeObject): boolean => !rootKeys.has(keyOf(object))
  const root = roots.find(({ kind }) => kind === units.root.kind)
  const all = [...(root === undefined ? [] : [root]), ...(await Promise.all(kinds)).flat().filter(isOther)]
  return Promise.all(
    all.map(async (unit) => {
      const related = (await Promise.all(units.related(unit).map(find))).flat().filter(isOther)
      const sources = unit === root ? roots.filter((one) => one !== root) : []
      return unitWithParts(units, { unit, related: [...sources, ...related] })
    }),
  )
}

/** Marks the units that apply components. */
export function withComponents(
  engine: Pick<GitopsEngine, 'watchedComponents'>,
  components: readonly Component[],
  units: readonly NamedUnit[],
): readonly EngineUnit[] {
  const refs = components.flatMap((one) => engine.watchedComponents([one]).map((ref) => ({ ...ref, of: one.name })))
  return units.map((unit) => {
    const { namespace, name } = unit.name
    // A bundle has no namespace.
    return { ...unit, component: refs.find((ref) => ref.name === name && [ref.namespace, ''].includes(namespace))?.of }
  })
}
