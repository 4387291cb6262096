import type { Component } from '../../src/core/model/component.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { engineChart } from './engine-component.ts'
import { hostRoute } from './gateway.ts'

const NAME = 'rancher'
/** Its agents and its own charts know no other. */
const NAMESPACE = 'cattle-system'

/**
 * Rancher behind the cluster's Ingress or Gateway, which has the certificate. What it knows of clusters and people is in the
 * Kubernetes API and counts as data: it stays when the component goes, until Rancher's own cleanup takes it away.
 * @see https://github.com/rancher/rancher-cleanup
 */
export function rancher(
  spec: ClusterSpec,
  wanted: NonNullable<ClusterSpec['components']['rancher']>,
): readonly Component[] {
  const { host, bootstrapSecret } = wanted
  const password = 'bootstrapPassword'
  const chart = engineChart(spec, 'rancher', {
    name: NAME,
    namespace: NAMESPACE,
    version: wanted.version,
    values: {
      hostname: host,
      // A second one on the same machine would be lost with the first.
      replicas: Math.min(wanted.replicas, spec.machines.length),
      tls: 'external',
      networkExposure: { type: 'none' },
      // A pod waits for this Secret. Without a password Rancher would make one, and never take another.
      extraEnv: [
        { name: 'CATTLE_BOOTSTRAP_PASSWORD', valueFrom: { secretKeyRef: { name: bootstrapSecret, key: password } } },
      ],
      // Argo CD would run it when its Application goes, beside a Rancher that stays.
      postDelete: { enabled: false },
    },
    stateful: true,
    credentials: [
      {
        secret: bootstrapSecret,
        keys: [{ name: password, text: 'first password of the user admin', from: 'generated' }],
      },
    ],
  })
  const route = hostRoute(spec, { name: NAME, namespace: NAMESPACE, host, service: NAME, port: 80 })
  // Clusters that it manages find it by this name.
  return [chart, ...route.map((one) => ({ ...one, stateful: true }))]
}
