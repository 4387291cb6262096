// An engine decides what a removal does by the objects that it has already applied, not by the commit that removes them.
import type { ProblemFields } from '../core/base/problem.ts'
import { parseManifest } from '../core/gitops/documents.ts'
import { type Bundle, ownsBundle } from '../core/model/bundle.ts'
import type { ClusterSpec } from '../core/spec/cluster-spec.ts'
import { gitopsDirectory } from '../core/spec/layout.ts'
import { blueprint } from './blueprint.ts'
import { engineOf } from './engines.ts'

/** The component whose Kustomization, Application or `fleet.yaml` is at this path. */
function componentAt(spec: ClusterSpec, path: string): string | undefined {
  const directory = `${gitopsDirectory(spec)}/components/`
  return path.startsWith(directory) ? /^([^/]+)(?:\/fleet)?\.yaml$/.exec(path.slice(directory.length))?.[1] : undefined
}

/** Among the paths of a bundle, the Kustomization, Application or `fleet.yaml` of each component that the spec lacks. */
export function removedUnitFiles(spec: ClusterSpec, paths: Iterable<string>): readonly string[] {
  if (!ownsBundle(spec)) return []
  const remaining = new Set(blueprint(spec).components.map(({ name }) => name))
  return [...paths].filter((path) => {
    const name = componentAt(spec, path)
    return name !== undefined && !remaining.has(name)
  })
}

/**
 * The components that should outlive their removal, but that `installed` does not protect.
 * @param before - Absent if unknown. It may already lack a component that the bundle still has.
 */
export function unprotectedRemovals(
  before: ClusterSpec | undefined,
  after: ClusterSpec,
  installed: Bundle,
): readonly string[] {
  return removedUnitFiles(after, installed.keys()).flatMap((path) => {
    const name = componentAt(after, path) ?? ''
    const unit = parseManifest(installed.get(path) ?? '').documents[0]?.value
    // A file that cannot be read proves no protection.
    const effect = unit === undefined ? 'uninstalls' : engineOf((before ?? after).gitops.engine).removalEffect(unit)
    const isStateful = before && blueprint(before).components.some((one) => one.name === name && one.stateful)
    return effect === 'runs-hooks' || (effect === 'uninstalls' && isStateful === true) ? [name] : []
  })
}

/** @param lagging - What lacks the protection: the bundle in Git, or only the engine's copy of it. */
export function unprotectedRemoval(cluster: string, name: string, lagging: 'bundle' | 'engine'): ProblemFields {
  const sync = `\`slipway sync ${cluster}\``
  const { why, remedy } = {
    bundle: {
      why: 'the bundle on the default branch does not protect it',
      remedy: `Keep it in the cluster file, or put it back, and merge the output of \`slipway render\` first. Once ${sync} shows that the engine has applied that commit, remove it.`,
    },
    engine: {
      why: 'the engine has not been seen to apply the commit that protects it',
      remedy: `Run ${sync}. The plan is updated when the runner next reports the cluster's facts.`,
    },
  }[lagging]
  const what = `removing \`${name}\` from ${cluster} could uninstall it and delete its data, because ${why}`
  return { code: 'bundle.unprotected-removal', what, remedy, retry: 'never' }
}
