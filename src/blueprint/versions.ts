import { withInstalledRancher } from '../../templates/components/rancher.ts'
import { digest } from '../core/base/canonical.ts'
import { markedVersion } from '../core/gitops/bundle-directory.ts'
import type { Bundle } from '../core/model/bundle.ts'
import type { Facts } from '../core/model/facts.ts'
import { planCluster } from '../core/planner/plan-cluster.ts'
import {
  runningVersions,
  withBundleVersions,
  withRunningEngine,
  withRunningVersions,
} from '../core/derived/running-versions.ts'
import type { BuiltSpec, ClusterSpec } from '../core/spec/cluster-spec.ts'
import { blueprint } from './blueprint.ts'
import { withHostAddresses } from '../core/planner/hosts/names.ts'

/**
 * Resolves a spec's bare and omitted versions, and its host names, against the facts. The app, the runner and the CLI all call this before
 * they build a blueprint. Returns the same object if nothing changes.
 */
export function resolveVersions(parsed: BuiltSpec, facts: Facts): BuiltSpec
export function resolveVersions(parsed: ClusterSpec, facts: Facts): ClusterSpec
export function resolveVersions(parsed: ClusterSpec, facts: Facts): ClusterSpec {
  const running = runningVersions(facts)
  const held = withInstalledRancher(parsed, /^rancher-(.+)/.exec(running.fleet ?? '')?.[1])
  if (held.imported !== undefined) return withRunningEngine(held, running)
  const spec = withHostAddresses(held, facts)
  const { kind, version } = spec.network.cni
  const resolved = withRunningVersions(spec, running)
  if (resolved.network.cni.version === version || !isCniApplied(spec, facts)) return resolved
  // Only the image was changed, by hand. Following it would apply the CNI again without a spec edit.
  return withRunningVersions(spec, { ...running, [kind]: version })
}

/** The same without facts: keeps the versions that the committed bundle records. */
export function resolveFromBundle(parsed: ClusterSpec, committed: Bundle): ClusterSpec {
  return withBundleVersions(withInstalledRancher(parsed, markedVersion(committed, 'rancher')), committed)
}

function isCniApplied(spec: BuiltSpec, facts: Facts): boolean {
  const component = blueprint(spec).components.find(({ name }) => name === spec.network.cni.kind)
  return component !== undefined && facts.kubernetes?.components[component.name] === digest(component)
}

/** Plans a parsed spec: resolves its versions, builds the blueprint and compares it with the facts. */
export function planWithFacts(spec: ClusterSpec, facts: Facts): ReturnType<typeof planCluster> {
  const resolved = resolveVersions(spec, facts)
  return planCluster(resolved, blueprint(resolved), facts)
}
