import { type Component, BUILT_IN_NAMESPACES } from '../../src/core/model/component.ts'
import { engineObjects } from './engine-component.ts'

export const NAMESPACES = 'namespaces'

/**
 * The components with the namespaces that they need before them. Their sealed Secrets stand among the user's own manifests,
 * and where one has no namespace an engine applies none of these. All are in one place: two owners of a namespace
 * would undo each other's work.
 */
export function withNamespaces(components: readonly Component[]): readonly Component[] {
  const names = [...new Set(components.flatMap((component) => [...ofObjects(component), ...ofSecrets(component)]))]
  if (names.length === 0) return components
  const namespaces = engineObjects({
    name: NAMESPACES,
    namespace: 'default',
    version: '1',
    objects: names.toSorted().map((name) => ({ apiVersion: 'v1', kind: 'Namespace', metadata: { name } })),
    stateful: true,
  })
  return [
    namespaces,
    ...components.map((component) =>
      ofObjects(component).length === 0
        ? component
        : { ...component, waitsFor: [namespaces.name, ...component.waitsFor] },
    ),
  ]
}

function ofObjects({ source }: Component): readonly string[] {
  if (source.from !== 'objects') return []
  return source.objects
    .flatMap(({ metadata }) => metadata.namespace ?? [])
    .filter((name) => !BUILT_IN_NAMESPACES.has(name))
}

const ofSecrets = ({ namespace, credentials = [] }: Component): readonly string[] =>
  credentials.length === 0 || BUILT_IN_NAMESPACES.has(namespace) ? [] : [namespace]
