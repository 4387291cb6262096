import { textAt, valueAt } from '../../../src/core/base/records.ts'
import { compareVersions } from '../../../src/core/catalog/known-faults.ts'
import { isBundled } from '../../../src/core/distributions/index.ts'
import type { ClusterSpec } from '../../../src/core/spec/cluster-spec.ts'
import type { ComponentDefinition } from '../shared/definition.ts'

const VOLUME_FIELDS = ['storage', 'grafanaStorage', 'home', 'scratch']
/** Volumes whose claims an operator or the hub creates, so that no manifest shows their end. */
const WITHOUT_VOLUME = [
  ['monitoring', 'storage', 'Prometheus starts without its metrics, and loses new ones with its pod'],
  ['jupyterhub', 'home', 'users get empty home directories, which are lost when a session ends'],
] as const

/** What a change of the components' settings does that its manifests do not show. */
export function settingNotes(
  definitions: readonly ComponentDefinition[],
  before: ClusterSpec,
  after: ClusterSpec,
): readonly string[] {
  const known = undeclaredClasses(definitions, before)
  return [
    ...undeclaredClasses(definitions, after).filter((note) => !known.includes(note)),
    ...WITHOUT_VOLUME.flatMap(([name, field, effect]) =>
      valueAt(before.components, name, field) && after.components[name] && !valueAt(after.components, name, field)
        ? `Without \`${name}.${field}\`, ${effect}. The existing claims stay, unused`
        : [],
    ),
    ...definitions.flatMap(({ name, chart }) => {
      if (chart === undefined || !before.components[name] || !after.components[name]) return []
      const [from = '', to = ''] = [before, after].map(
        (one) => textAt(one.components, name, 'version') || chart.version,
      )
      return compareVersions(to, from) < 0
        ? `If \`${name}\` already runs chart ${from}, ${to} is a downgrade, which a chart with data may refuse`
        : []
    }),
  ]
}

/** The user's own manifests may define such a class, so this is no error. */
function undeclaredClasses(definitions: readonly ComponentDefinition[], spec: ClusterSpec): readonly string[] {
  if (spec.imported !== undefined) return []
  const used = definitions.filter(({ name }) => spec.components[name] !== undefined)
  const declared = used.flatMap((one) => one.storageClasses?.(spec.components[one.name]) ?? []).map(({ name }) => name)
  const classes = new Set(['', ...declared, ...(isBundled(spec, 'local-storage') ? ['local-path'] : [])])
  return used.flatMap(({ name }) =>
    VOLUME_FIELDS.flatMap((field) => {
      const named = textAt(spec.components, name, field, 'class')
      return classes.has(named)
        ? []
        : `\`${name}.${field}\` names the storage class \`${named}\`, which no component provides. Unless your manifests do, new volumes stay pending`
    }),
  )
}
