import { NAMESPACES } from '../../../templates/components/namespaces.ts'
import type { ClusterPlanReport } from '../../core/report/plan.ts'
import { componentChanges, specChanges } from '../../core/report/spec-changes.ts'
import { yamlDocument } from '../../core/gitops/manifest.ts'
import { kindOf, stepDefinition } from '../../core/model/step.ts'
import { type ValuesChange, valuesChanges } from '../../core/gitops/values.ts'
import { findExposures } from '../../secrets/check/embedded.ts'
import { redact } from '../../secrets/redact.ts'
import type { Derived } from '../repository/derive-cluster.ts'
import { isDetached } from '../state/detached.ts'

/** What a comment says about a cluster besides its plan. */
export type SpecReport = Pick<ClusterPlanReport, 'components' | 'existing' | 'outline' | 'rebuilds' | 'plaintextValues'>

/** @param previous - The cluster at the merge base, if the pull request changes an existing spec. */
export function specReport(
  { spec, components, facts, plan }: Derived,
  previous: Derived | undefined,
  sameSpec: boolean,
): SpecReport {
  if (spec === undefined) return {}
  const isNew = previous === undefined && !sameSpec
  const before = isNew ? [] : previous?.components
  const plaintextValues = valuesChanges(undefined, spec).flatMap(plaintextFields)
  const warnings = plaintextValues.length > 0 ? { plaintextValues } : {}
  // The spec of a detached cluster is never applied, so its changes would be false promises.
  if (isDetached(facts)) return warnings
  // The namespaces follow from the other components, and the spec has no component of that name.
  const changes = before && components && componentChanges(before, components).filter(({ name }) => name !== NAMESPACES)
  const builds = plan?.steps.some((step) => stepDefinition(kindOf(step))?.role === 'init') === true
  return {
    ...(isNew && builds && spec.imported === undefined && { outline: spec }),
    ...(builds && previous?.spec?.lifecycle === 'destroy' && { rebuilds: true }),
    ...(changes && { components: changes }),
    ...(!isNew && { existing: specChanges(previous?.spec, spec) }),
    ...warnings,
  }
}

/** The keys that hold a credential, or the whole field if a token was recognised only by its form. */
function plaintextFields({ field, values = {} }: ValuesChange): readonly string[] {
  const text = yamlDocument(values)
  const keys = findExposures(text, 'values').flatMap(({ paths }) => paths.map((path) => [field, ...path].join('.')))
  return keys.length > 0 || redact(text) === text ? [...new Set(keys)] : [field]
}
