import { type Component, BUILT_IN_NAMESPACES } from '../../src/core/model/component.ts'
import { engineObjects } from './engine-component.ts'

export const NAMESPACES = 'namespaces'

/**
 * Prepends one component that creates the namespaces of all others. Their encrypted Secrets are among the user's
 * manifests, and an engine applies none of those if one lacks its namespace. A single component owns all the
 * namespaces, because two owners would overwrite each other.
 */
export function withNamespaces(components: readonly Component[]): readonly Component[] {
  const names = [
    ...new Set(components.flatMap((component) => [...objectNamespaces(component), ...secretNamespaces(component)])),
  ]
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
      objectNamespaces(component).length === 0
        ? component
        : { ...component, waitsFor: [namespaces.name, ...component.waitsFor] },
    ),
  ]
}

function objectNamespaces({ source }: Component): readonly string[] {
  if (source.from !== 'objects') return []
  return source.objects
    .flatMap(({ metadata }) => metadata.namespace ?? [])
    .filter((name) => !BUILT_IN_NAMESPACES.has(name))
}

const secretNamespaces = ({ namespace, credentials = [] }: Component): readonly string[] =>
  credentials.length === 0 || BUILT_IN_NAMESPACES.has(namespace) ? [] : [namespace]
