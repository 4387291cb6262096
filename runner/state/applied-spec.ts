import { resolveVersions } from '../../src/blueprint/versions.ts'
import type { Facts } from '../../src/core/model/facts.ts'
import { digestSpec } from '../../src/core/model/plan.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { APPLIED_SPEC, BASELINE_SPEC, clusterDirectory } from './file-keys.ts'
import type { Keystore } from './keystore.ts'

const fileOf = (repository: string, { name }: ClusterSpec, file = APPLIED_SPEC): string =>
  `${clusterDirectory(repository, name)}/${file}`

/** Call before a run: until it succeeds, the cluster matches no spec. */
export function forgetAppliedSpec(keys: Keystore, repository: string, spec: ClusterSpec): void {
  const applied = keys.read(fileOf(repository, spec))
  const baseline = fileOf(repository, spec, BASELINE_SPEC)
  if (applied !== undefined && keys.read(baseline) === undefined) keys.write(baseline, applied)
  keys.remove(fileOf(repository, spec))
}

/** Takes the spec as the baseline if this runner has applied none to the VMs, so that the next edit is recognized. */
export function ensureBaselineSpec(keys: Keystore, repository: string, spec: ClusterSpec, facts: Facts): void {
  const earlier = Object.values(facts.machines).flatMap(({ vm }) => vm?.access?.earlier ?? [])
  if (earlier.some((one) => one.spec === undefined))
    keys.write(fileOf(repository, spec, BASELINE_SPEC), `${digestSpec(resolveVersions(spec, facts))}\n`)
}

/**
 * Records that a whole plan succeeded, so that `slipway status` can tell drift from a pending change.
 * @param spec - With its versions resolved.
 */
export function recordAppliedSpec(keys: Keystore, repository: string, spec: ClusterSpec): void {
  if (spec.lifecycle !== 'destroy') keys.write(fileOf(repository, spec), `${digestSpec(spec)}\n`)
}

/** @param spec - With its versions resolved. */
export function isAppliedSpec(keys: Keystore, repository: string, spec: ClusterSpec): boolean {
  return keys.read(fileOf(repository, spec))?.trim() === digestSpec(spec)
}
