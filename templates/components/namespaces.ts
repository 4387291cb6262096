import { type Component, BUILT_IN_NAMESPACES } from '../../src/core/model/component.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { engineObjects } from './engine-component.ts'

export const NAMESPACES = 'namespaces'
export const POD_SECURITY_LABEL = 'pod-security.kubernetes.io/enforce'

/** The components with pods that use the host or extra capabilities, which the level `baseline` rejects. */
const PRIVILEGED = new Set([
  'alloy',
  'cephfs',
  'local-path',
  'longhorn',
  'metallb',
  'monitoring',
  'tailscale-operator',
  'velero',
])

/** An imported cluster may enforce `baseline` by default, as Talos does. Those that Slipway builds enforce nothing. */
export function privilegedNamespaces(
  { imported, charts = {} }: ClusterSpec,
  components: readonly Component[],
): readonly string[] {
  if (imported === undefined) return []
  const needy = components.filter(({ name }) => PRIVILEGED.has(name) && !Object.hasOwn(charts, name))
  return [...new Set(needy.map(({ namespace }) => namespace))]
}

/**
 * Prepends one component that creates the namespaces of all others. Their encrypted Secrets are among the user's
 * manifests, and an engine applies none of those if one lacks its namespace. A single component owns all the
 * namespaces, because two owners would overwrite each other.
 */
export function withNamespaces(spec: ClusterSpec, components: readonly Component[]): readonly Component[] {
  const privileged = privilegedNamespaces(spec, components)
  const used = components.flatMap((component) => [...objectNamespaces(component), ...secretNamespaces(component)])
  const names = [...new Set([...used, ...privileged])]
  if (names.length === 0) return components
  const namespaces = engineObjects({
    name: NAMESPACES,
    namespace: 'default',
    version: '1',
    objects: names.toSorted().map((name) => ({
      apiVersion: 'v1',
      kind: 'Namespace',
      metadata: { name, ...(privileged.includes(name) && { labels: { [POD_SECURITY_LABEL]: 'privileged' } }) },
    })),
    stateful: true,
  })
  return [
    namespaces,
    ...components.map((component) =>
      // A chart that came first would create its namespace without the label.
      objectNamespaces(component).length === 0 && !privileged.includes(component.namespace)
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
