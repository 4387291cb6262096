import * as z from 'zod'
import { isBundled } from '../../src/core/distributions/index.ts'
import type { Component } from '../../src/core/model/component.ts'
import { Problem } from '../../src/core/model/problem.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import type { ComponentRegistry } from '../../src/core/spec/component-registry.ts'
import type { ComponentSettings } from '../../src/core/spec/component-settings.ts'
import { apps } from './apps.ts'
import { authentik } from './authentik.ts'
import { cephfs } from './cephfs.ts'
import { certManager } from './cert-manager.ts'
import { cilium, ciliumLoadBalancer } from './cilium.ts'
import { externalDns } from './external-dns.ts'
import { flannel } from './flannel.ts'
import { gatewayApi } from './gateway-api.ts'
import { gateway } from './gateway.ts'
import { gpuOperator } from './gpu-operator.ts'
import { ingress } from './ingress.ts'
import { jupyterhub } from './jupyterhub.ts'
import { localPath, scratch } from './local-path.ts'
import { metallb } from './metallb.ts'
import { metricsServer } from './metrics-server.ts'
import { monitoring } from './monitoring.ts'
import { NAMESPACES, withNamespaces } from './namespaces.ts'
import { nfs } from './nfs.ts'
import { postgresql } from './postgresql.ts'
import { quotas } from './quotas.ts'
import { rancher } from './rancher.ts'
import type { ComponentDefinition } from './shared/definition.ts'
import { validateComponents } from './shared/validate.ts'
import { sopsOperator } from './sops-operator.ts'
import { storageClasses } from './storage-classes.ts'
import { tailscaleOperator } from './tailscale-operator.ts'
import { traefik } from './traefik.ts'
import { unsupportedComponents } from './unsupported.ts'
import { valkey } from './valkey.ts'

/** Every key of `spec.components`, in install order: a component comes after the ones that it waits for. */
const DEFINITIONS: readonly ComponentDefinition[] = [
  certManager,
  metallb,
  cephfs,
  nfs,
  localPath,
  scratch,
  storageClasses,
  quotas,
  metricsServer,
  tailscaleOperator,
  traefik,
  gateway,
  ingress,
  externalDns,
  monitoring,
  rancher,
  gpuOperator,
  jupyterhub,
  postgresql,
  valkey,
  authentik,
  ...unsupportedComponents,
]

/** The schema of `spec.components`. `defineComponent` has checked the type of each entry. */
export const componentSettings = z
  .strictObject(Object.fromEntries(DEFINITIONS.map(({ name, schema }) => [name, schema])))
  .prefault({})
  .describe(
    'Add-ons that the GitOps engine installs next to your own manifests, by name.',
  ) as z.ZodType<ComponentSettings>

export const componentRegistry: ComponentRegistry = {
  schema: componentSettings,
  support: DEFINITIONS,
  check: (draft) => validateComponents(DEFINITIONS, draft),
}

/** All components of a cluster, in dependency order. */
export function componentsOf(spec: ClusterSpec): readonly Component[] {
  const network = renderNetwork(spec)
  const requested = renderDefinitions(spec)
  const appDependencies = [
    ...network.filter(({ owner }) => owner === 'engine'),
    ...requested.filter(({ name }) => name === NAMESPACES),
  ]
  return [
    ...network,
    // Flux has built-in SOPS decryption.
    ...(spec.gitops.secrets.sops && spec.gitops.engine !== 'flux' ? [sopsOperator()] : []),
    ...requested,
    apps(
      spec,
      appDependencies.map(({ name }) => name),
    ),
  ]
}

function renderDefinitions(spec: ClusterSpec): readonly Component[] {
  const components: Component[] = []
  const last: Component[] = []
  for (const definition of DEFINITIONS) {
    components.push(...(definition.renderShared?.(spec) ?? []))
    const settings = spec.components[definition.name]
    if (settings === undefined) continue
    components.push(...(definition.render?.(spec, settings) ?? []))
    last.push(...(definition.renderLast?.(spec, settings) ?? []))
  }
  return withNamespaces([...components, ...last])
}

function renderNetwork(spec: ClusterSpec): readonly Component[] {
  const cni = spec.network.cni
  switch (cni.kind) {
    case 'flannel':
      return isBundled(spec, 'flannel') ? [] : [flannel(spec, cni)]
    case 'cilium': {
      const balancer = ciliumLoadBalancer(cni)
      return [
        ...(cni.gatewayApi ? [gatewayApi(cni)] : []),
        cilium(spec, cni),
        ...(balancer === undefined ? [] : [balancer]),
      ]
    }
    case 'calico':
      throw new Problem({
        code: 'spec.not-yet-supported',
        what: 'network.cni.kind "calico" is not yet supported',
        remedy: 'Use "cilium" or "flannel".',
        retry: 'never',
      })
    default:
      return cni satisfies never
  }
}
