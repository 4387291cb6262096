import { ENGINE_TITLES } from '../../../core/gitops/engine-problem.ts'
import { titleOf } from '../../../core/import/survey.ts'
import { clusterFile } from '../../../core/spec/layout.ts'
import type { Imported } from './import-cluster.ts'

/** What was found, as rows of a name and a value. */
export function observedRows({ server, survey, root, recipients }: Imported): readonly (readonly [string, string])[] {
  const list = (items: readonly string[], none = 'none found'): string => items.join(', ') || none
  const classes = survey.storageClasses.map(({ name, isDefault }) => (isDefault ? `${name} (default)` : name))
  const gitops: readonly (readonly [string, string])[] =
    root === undefined
      ? [['Engine', list(survey.engines.map((engine) => ENGINE_TITLES[engine]))]]
      : [
          ['Engine', `${ENGINE_TITLES[root.sync.engine]}, ${titleOf(root.sync)}`],
          ['Source', `${root.sync.source.url}, ${root.sync.source.revision ?? 'default branch'}`],
          ['Paths', list(root.paths)],
        ]
  return [
    ['Kubernetes', `${survey.version} at ${server}`],
    ['CA', survey.caFingerprint],
    ['Nodes', list(survey.nodes.map(({ name }) => name))],
    ['CNI', survey.cni ?? 'unknown'],
    ['Storage classes', list(classes, survey.forbidden?.includes('StorageClass') ? 'unknown' : undefined)],
    ...gitops,
    ...(root?.decryptionSecret === undefined ? [] : [['Decryption Secret', root.decryptionSecret] as const]),
    ['SOPS recipients', list(recipients)],
  ]
}

/** What the user may want to turn on after the import. */
export function recommendations({ cluster, survey, earlier }: Imported): readonly string[] {
  const file = clusterFile(cluster)
  const deleting = survey.storageClasses
    .filter(({ reclaimPolicy }) => reclaimPolicy === 'Delete')
    .map(({ name }) => name)
  const risk = deleting.length === 0 ? '' : ` Deleting a claim of ${deleting.join(' or ')} deletes its data at once.`
  const { forbidden = [] } = survey
  return [
    ...(forbidden.length === 0
      ? []
      : [
          `The kubeconfig may not list ${forbidden.join(', ')}, so the import could not check those objects. Allow \`list\` on them and import again.`,
        ]),
    ...(earlier?.storage === undefined
      ? [
          `Retained volumes are off.${risk} To keep the data for a week, apply the import, then set \`storage: { retainDeleted: 7d }\` in ${file}.`,
        ]
      : []),
    ...(survey.engines.length > 0
      ? []
      : [
          `To have Slipway install an engine, apply the import, then set \`gitops: { engine: flux }\` (or argocd, or fleet) in ${file}.`,
        ]),
  ]
}

/** The result for `--json`. */
export function importJson(imported: Imported): Readonly<Record<string, unknown>> {
  const { cluster, files, server, survey, root, recipients, unsupported, runnerSettings } = imported
  const { version, caFingerprint, nodes, cni, storageClasses, engines } = survey
  const gitops = root && {
    engine: root.sync.engine,
    namespace: root.sync.namespace,
    name: root.sync.name,
    url: root.sync.source.url,
    branch: root.sync.source.revision,
    paths: root.paths,
    decryptionSecret: root.decryptionSecret,
  }
  return {
    cluster,
    files,
    observed: { server, version, caFingerprint, nodes, cni, storageClasses, engines, gitops, recipients },
    unsupported,
    runnerSettings,
    recommendations: recommendations(imported),
  }
}
