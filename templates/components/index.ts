import type { Component } from '../../src/core/model/component.ts'
import { Problem } from '../../src/core/model/problem.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { apps } from './apps.ts'
import { authentik } from './authentik.ts'
import { cephfs } from './cephfs.ts'
import { certificates, certManager } from './cert-manager.ts'
import { cilium, ciliumLoadBalancer } from './cilium.ts'
import { externalDns } from './external-dns.ts'
import { flannel } from './flannel.ts'
import { gatewayApi } from './gateway-api.ts'
import { gateway } from './gateway.ts'
import { gpuOperator } from './gpu-operator.ts'
import { jupyterhub } from './jupyterhub.ts'
import { localPath } from './local-path.ts'
import { metallb } from './metallb.ts'
import { monitoring } from './monitoring.ts'
import { metricsServer, tailscaleOperator } from './operators.ts'
import { NAMESPACES, withNamespaces } from './namespaces.ts'
import { databaseOperator, postgresql } from './postgresql.ts'
import { quotas } from './quotas.ts'
import { rancher } from './rancher.ts'
import { sopsOperator } from './sops-operator.ts'
import { nfs, storageClasses } from './storage.ts'
import { tcpRoutes, traefik } from './traefik.ts'
import { valkey } from './valkey.ts'

/** Everything that runs on the cluster of a spec, each after what it waits for. */
export function componentsOf(spec: ClusterSpec): readonly Component[] {
  const network = networkOf(spec)
  const platform = platformOf(spec)
  const before = [
    ...network.filter(({ owner }) => owner === 'engine'),
    ...platform.filter(({ name }) => name === NAMESPACES),
  ]
  return [
    ...network,
    // Flux decrypts by itself.
    ...(spec.gitops.secrets.sops && spec.gitops.engine !== 'flux' ? [sopsOperator()] : []),
    ...platform,
    apps(
      spec,
      before.map(({ name }) => name),
    ),
  ]
}

/** What the spec asks for by name. Who needs what another one brings comes after it, and waits for it. */
function platformOf(spec: ClusterSpec): readonly Component[] {
  const wanted = spec.components
  const parts = [
    ...(wanted['cert-manager'] === undefined ? [] : certManager(spec, wanted['cert-manager'])),
    ...(wanted.metallb === undefined ? [] : metallb(spec, wanted.metallb)),
    ...(wanted.cephfs === undefined ? [] : cephfs(spec, wanted.cephfs)),
    ...(wanted.nfs === undefined ? [] : nfs(spec, wanted.nfs)),
    ...localPath(spec),
    ...storageClasses(wanted['storage-classes'] ?? []),
    ...quotas(wanted.quotas ?? {}),
    ...(wanted['metrics-server'] === undefined ? [] : [metricsServer(spec, wanted['metrics-server'])]),
    ...(wanted['tailscale-operator'] === undefined ? [] : [tailscaleOperator(spec, wanted['tailscale-operator'])]),
    ...(wanted.traefik === undefined ? [] : [traefik(spec, wanted.traefik)]),
    ...(wanted.gateway === undefined ? [] : [gateway(spec, wanted.gateway)]),
    ...(wanted['external-dns'] === undefined ? [] : externalDns(spec, wanted['external-dns'])),
    ...(wanted.monitoring === undefined ? [] : monitoring(spec, wanted.monitoring)),
    ...(wanted.rancher === undefined ? [] : rancher(spec, wanted.rancher)),
    ...(wanted['gpu-operator'] === undefined ? [] : [gpuOperator(spec, wanted['gpu-operator'])]),
    ...(wanted.jupyterhub === undefined ? [] : jupyterhub(spec, wanted.jupyterhub)),
    ...(wanted.postgresql === undefined && wanted.authentik === undefined ? [] : [databaseOperator(spec)]),
    ...(wanted.postgresql === undefined ? [] : [postgresql(wanted.postgresql)]),
    ...(wanted.valkey === undefined ? [] : [valkey(wanted.valkey)]),
    ...(wanted.authentik === undefined ? [] : authentik(spec, wanted.authentik)),
  ]
  return withNamespaces([...parts, ...certificates(spec), ...tcpRoutes(spec)])
}

function networkOf(spec: ClusterSpec): readonly Component[] {
  const cni = spec.network.cni
  switch (cni.kind) {
    case 'flannel':
      // K3s has it inside.
      return spec.kubernetes.distribution === 'k3s' ? [] : [flannel(spec, cni)]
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
        what: 'network.cni.kind "calico" cannot be planned yet',
        remedy: 'Use "cilium" or "flannel".',
        retry: 'never',
      })
    default:
      return cni satisfies never
  }
}
