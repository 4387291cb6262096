import { ADDON_NAMES, addonRelease, minorOf } from '../../catalog/catalog.ts'
import type { ImportedSpec } from '../../spec/cluster-spec.ts'
import { retentionNotes } from '../volumes.ts'
import { componentNotes } from '../component.ts'
import type { ClusterContext } from '../../planning/context.ts'
import { listNames } from '../../base/name-list.ts'
import { clusterOr } from '../../model/facts/observations.ts'

type Context = ClusterContext<ImportedSpec>

/** Warnings that accompany the steps. A note has no final period. */
export function importedNotes(context: Context): readonly string[] {
  const { spec } = context
  if (spec.lifecycle === 'destroy')
    return [
      `${spec.name} is imported, so nothing in it is destroyed. Its workloads, volumes and GitOps engine stay as they are`,
    ]
  return [...engineNotes(context), ...overlapNotes(context), ...componentNotes(context), ...retentionNotes(context)]
}

function engineNotes({ spec: { name, gitops }, facts }: Context): readonly string[] {
  const engines = facts.imported?.engines
  if (gitops.engine !== 'none') {
    const minor = minorOf(clusterOr(facts, 'last-seen')?.version ?? '')
    return addonRelease(gitops.engine, gitops.version)?.kubernetes.includes(minor) === false
      ? [`${ADDON_NAMES[gitops.engine]} ${gitops.version} is untested with Kubernetes ${minor}`]
      : []
  }
  const own = gitops.existing?.engine
  if (own !== undefined)
    return engines?.some(({ engine }) => engine === own) === false
      ? [`\`gitops.existing\` names ${ADDON_NAMES[own]}, but the runner did not find it in ${name}`]
      : []
  return (engines ?? [])
    .filter(({ managed }) => managed)
    .map(
      ({ engine }) =>
        `${ADDON_NAMES[engine]} keeps running and syncing, but Slipway no longer updates it or its bundle`,
    )
}

/** An engine adopts a Helm release or an object that has the name of one of its own. */
function overlapNotes({ spec, facts }: Context): readonly string[] {
  const names = [...Object.keys(spec.components), ...Object.keys(spec.charts ?? {})]
  if (names.length === 0 || facts.gitops?.installedDigest !== undefined) return []
  return [
    `Check that ${spec.name} does not already run ${listNames(names)}: the engine would take over or duplicate that installation`,
  ]
}
