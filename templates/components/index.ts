import * as z from 'zod'
import { valueAt } from '../../src/core/base/records.ts'
import { isBundled } from '../../src/core/distributions/index.ts'
import type { Advisory, EarlierComponent } from '../../src/core/model/blueprint.ts'
import type { Component } from '../../src/core/model/component.ts'
import type { BuiltSpec, ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import type { ComponentRegistry } from '../../src/core/spec/component-registry.ts'
import type { ComponentSettings } from '../../src/core/spec/component-settings.ts'
import { spelled, SWITCH } from '../../src/core/spec/normalize/spelling.ts'
import { apps, secrets } from './apps.ts'
import { authentik } from './authentik.ts'
import { cephfs } from './cephfs.ts'
import { certManager } from './cert-manager.ts'
import { cilium, ciliumLoadBalancer, earlierCilium, hubbleMonitor } from './cilium.ts'
import { dnsAdvisories, externalDns } from './external-dns.ts'
import { earlierFlannel, flannel } from './flannel.ts'
import { admins } from './framework/admins.ts'
import { argocdRoutes } from './framework/argocd-route.ts'
import { repositoryAdvisories } from './framework/chart-repository.ts'
import { withCniValues, withValuesSetting } from './framework/chart-values.ts'
import { checkRendered } from './framework/check-rendered.ts'
import { settingNotes } from './framework/setting-changes.ts'
import { upstreamAdvisories } from './framework/upstream-advisories.ts'
import { userCharts } from './framework/user-charts.ts'
import { gatewayApi } from './gateway-api.ts'
import { gateway } from './gateway.ts'
import { dcgm } from './gpu/dcgm.ts'
import { gpuDevicePlugin } from './gpu/device-plugin.ts'
import { gpuOperator } from './gpu-operator.ts'
import { ingress } from './ingress.ts'
import { jupyterhub } from './jupyterhub.ts'
import { localPath, scratch } from './local-path.ts'
import { metallb } from './metallb.ts'
import { metricsServer } from './metrics-server.ts'
import { monitoring } from './monitoring.ts'
import { NAMESPACES, withNamespaces } from './namespaces.ts'
import { calico } from './network/calico.ts'
import { nodeLocalDns } from './network/node-local-dns.ts'
import { nfs } from './nfs.ts'
import { postgresql } from './postgresql.ts'
import { quotas } from './quotas.ts'
import { rancher } from './rancher.ts'
import { versionAdvisory } from './shared/chart.ts'
import type { ComponentDefinition } from './shared/definition.ts'
import { validateComponents } from './shared/validate.ts'
import { earlierSopsOperator, sopsOperator } from './sops-operator.ts'
import { bucketAdvisories } from './storage/buckets.ts'
import { checkDumps, postgresqlDumps } from './storage/dumps.ts'
import { longhorn } from './storage/longhorn.ts'
import { snapshots } from './storage/snapshots.ts'
import { velero, veleroAdvisories } from './storage/velero.ts'
import { storageClasses } from './storage-classes.ts'
import { tailscaleOperator } from './tailscale-operator.ts'
import { traefik } from './traefik.ts'
import { valkey } from './valkey.ts'
import { checkImported, importedAdvisories } from './framework/imported.ts'
import { ifNetworkManaged } from './shared/known-cluster.ts'

/** Every key of `spec.components`, in install order: a component comes after the ones that it waits for. */
const DEFINITIONS: readonly ComponentDefinition[] = [
  certManager,
  metallb,
  cephfs,
  nfs,
  longhorn,
  snapshots,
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
  gpuDevicePlugin,
  dcgm,
  jupyterhub,
  postgresql,
  valkey,
  authentik,
].map(withValuesSetting)

/** The schema of `spec.components`. `defineComponent` has checked the type of each entry. */
export const componentSettings = z
  .strictObject(Object.fromEntries(DEFINITIONS.map(({ name, schema }) => [name, spelled(schema, SWITCH)])))
  .prefault({})
  .describe(
    'Add-ons that the GitOps engine installs next to your own manifests, by name.',
  ) as z.ZodType<ComponentSettings>

export const componentRegistry: ComponentRegistry = {
  schema: componentSettings,
  check(draft) {
    const unavailable = checkImported(draft)
    const problems =
      unavailable.length > 0 ? unavailable : [...validateComponents(DEFINITIONS, draft), ...checkDumps(draft)]
    return problems.length > 0 ? problems : checkRendered(draft, builtInComponents)
  },
}

/** The chart of each key of `spec.components` that has one. */
export const componentCharts = DEFINITIONS.flatMap(({ name, chart }) => (chart === undefined ? [] : [{ name, chart }]))

/** All components of a cluster, in dependency order. */
export function componentsOf(spec: ClusterSpec): readonly Component[] {
  if (spec.gitops.engine === 'none') return builtInComponents(spec)
  const builtIn = builtInComponents(spec)
  const namespaces = builtIn.some(({ name }) => name === NAMESPACES) ? [NAMESPACES] : []
  const network = ifNetworkManaged(spec, renderNetwork).flatMap(({ name, owner }) => (owner === 'engine' ? [name] : []))
  return [...builtIn, ...userCharts(spec), ...secrets(spec, namespaces), apps(spec, [...network, ...namespaces])]
}

function builtInComponents(spec: ClusterSpec): readonly Component[] {
  return [
    ...ifNetworkManaged(spec, (built) => [...withCniValues(built, renderNetwork(built)), ...nodeLocalDns(built)]),
    ...admins(spec),
    // Flux has built-in SOPS decryption.
    ...(spec.gitops.secrets.sops && spec.gitops.engine !== 'flux' ? [sopsOperator()] : []),
    ...renderDefinitions(spec),
  ]
}

export function earlierComponentsOf(spec: ClusterSpec): readonly EarlierComponent[] {
  return [
    ...ifNetworkManaged(spec, (built) => [...earlierCilium(built), ...earlierFlannel(built)]),
    earlierSopsOperator(),
  ]
}

export function advisoriesOf(spec: ClusterSpec, components: readonly Component[]): readonly Advisory[] {
  const own = DEFINITIONS.flatMap((definition) => {
    const settings = spec.components[definition.name]
    return settings === undefined ? [] : (definition.advise?.(spec, settings, components) ?? [])
  })
  return [
    ...(spec.incompatible ?? []),
    ...(spec.valuesWarnings ?? []),
    ...repositoryAdvisories(spec),
    ...versionAdvisories(spec),
    ...upstreamAdvisories(spec, components),
    ...own,
    ...importedAdvisories(spec, DEFINITIONS, components),
    ...bucketAdvisories(spec),
    ...veleroAdvisories(spec),
    ...dnsAdvisories(spec, hostNamesOf(spec)),
  ]
}

export const settingNotesOf = (before: ClusterSpec, after: ClusterSpec): readonly string[] =>
  settingNotes(DEFINITIONS, before, after)

function hostNamesOf(spec: ClusterSpec): readonly string[] {
  const hosts = DEFINITIONS.map((definition) => {
    const settings = spec.components[definition.name]
    return settings === undefined ? undefined : definition.hostName?.(spec, settings)
  })
  return [...hosts, spec.gitops.argocd?.domain].filter((host) => host !== undefined)
}

function versionAdvisories(spec: ClusterSpec): readonly Advisory[] {
  return componentCharts.flatMap(({ name, chart }) => {
    const version = valueAt(spec.components, name, 'version')
    return typeof version === 'string' ? (versionAdvisory(spec, name, chart, version) ?? []) : []
  })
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
  const monitors = ifNetworkManaged(spec, hubbleMonitor)
  return withNamespaces(spec, [
    ...components,
    ...last,
    ...postgresqlDumps(spec),
    ...velero(spec),
    ...monitors,
    ...argocdRoutes(spec),
  ])
}

function renderNetwork(spec: BuiltSpec): readonly Component[] {
  const cni = spec.network.cni
  switch (cni.kind) {
    case 'flannel':
      return isBundled(spec, 'flannel') ? [] : [flannel(spec, cni)]
    case 'cilium': {
      const balancer = ciliumLoadBalancer(spec, cni)
      return [
        ...(cni.gatewayApi ? [gatewayApi(cni)] : []),
        cilium(spec, cni),
        ...(balancer === undefined ? [] : [balancer]),
      ]
    }
    case 'calico':
      return calico(spec, cni)
    default:
      return cni satisfies never
  }
}
