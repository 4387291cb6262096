import { digest } from '../../src/core/base/canonical.ts'
import { FLANNEL_CNI_FILE } from '../../src/core/catalog/kubelet.ts'
import { environmentOf, isBundled } from '../../src/core/distributions/index.ts'
import type { EarlierComponent } from '../../src/core/model/blueprint.ts'
import type { Component, KubeObject } from '../../src/core/model/component.ts'
import type { BuiltSpec, Flannel } from '../../src/core/spec/cluster-spec.ts'
import { withValues } from '../../src/core/gitops/values.ts'

/** The CNI plugin version for Flannel 0.28. */
const CNI_PLUGIN_VERSION = 'v1.9.1-flannel2'
const NAMESPACE = 'kube-flannel'
const LABELS = { app: 'flannel', 'k8s-app': 'flannel', tier: 'node' }

/**
 * Without it, flanneld takes the interface of the default route, which may not reach the other nodes. It reads each of
 * its flags from such a variable, and `--iface` also accepts an address.
 */
const NODE_INTERFACE = { name: 'FLANNELD_IFACE', valueFrom: { fieldRef: { fieldPath: 'status.hostIP' } } }

const FLANNELD = '/opt/bin/flanneld'

/**
 * Flannel's plugin fails without `subnet.env`, and the kubelet retries a failed sandbox only after 10 to 15 seconds. So
 * the node gets its CNI file only once flanneld has written that. A `postStart` hook cannot do this, because a kubelet
 * that restarts abandons it. The copy ends in a sleep, because flanneld would not reap it.
 */
const START_WITH_CNI_FILE = `{
  until [ -s /run/flannel/subnet.env ]; do sleep 0.1; done
  until cp /etc/kube-flannel/cni-conf.json ${FLANNEL_CNI_FILE}.new; do sleep 5; done
  mv ${FLANNEL_CNI_FILE}.new ${FLANNEL_CNI_FILE}
  exec sleep 2147483647
} &
exec ${FLANNELD} "$@"
`

/** How the DaemonSet differs from upstream's manifest. */
interface Layout {
  readonly environment: readonly object[]
  /** Upstream copies the CNI file in an init container, before flanneld starts. */
  readonly cniFile: 'init-container' | 'after-subnet'
}

/** Flannel as a DaemonSet, on the same pod network that kubeadm was configured with. */
export function flannel(spec: BuiltSpec, cni: Flannel): Component {
  // A patch of the init container or of a command needs upstream's containers, and the user's own route to the API is left alone.
  const isPatched = valuesMatch(spec, /"install-cni"|"command"/)
  const hasOwnApi = valuesMatch(spec, /KUBERNETES_SERVICE_|"NODE_NAME"/)
  return component(spec, cni, {
    environment: [...interfaceEnvironment(spec, cni), ...(hasOwnApi ? [] : apiEnvironment(spec))],
    cniFile: isPatched ? 'init-container' : 'after-subnet',
  })
}

function interfaceEnvironment(spec: BuiltSpec, cni: Flannel): readonly object[] {
  return cni.interface !== undefined || valuesMatch(spec, /iface|public.ip/i) ? [] : [NODE_INTERFACE]
}

/**
 * A connection to the `kubernetes` Service that is opened before kube-proxy has written its rules hangs for 30 seconds,
 * so flanneld uses the endpoint, as kube-proxy does. Given its node's name, it also retries instead of exiting while the
 * endpoint is down, as a virtual IP is after a power cut.
 */
function apiEnvironment({ endpoint }: BuiltSpec): readonly object[] {
  return [
    { name: 'KUBERNETES_SERVICE_HOST', value: endpoint.host },
    { name: 'KUBERNETES_SERVICE_PORT', value: String(endpoint.port) },
    { name: 'NODE_NAME', valueFrom: { fieldRef: { fieldPath: 'spec.nodeName' } } },
  ]
}

function valuesMatch({ network }: BuiltSpec, pattern: RegExp): boolean {
  return pattern.test(JSON.stringify(network.cni.values ?? {}))
}

/** Flannel in upstream's layout, newest first: with the node's address as its interface, and without. */
export function earlierFlannel(spec: BuiltSpec): readonly EarlierComponent[] {
  const { cni } = spec.network
  if (cni.kind !== 'flannel' || isBundled(spec, 'flannel')) return []
  const earlier = (environment: readonly object[]): EarlierComponent => ({
    component: withValues(component(spec, cni, { environment, cniFile: 'init-container' }), cni.values),
  })
  // A VM has one interface, so the default route is the right one.
  const note =
    "Flannel uses the interface of each node's default route until it is next updated. If a node's address is on another interface, set `network.cni.interface`"
  const isOnVms = spec.machines.every(({ kind }) => kind === 'vm')
  return [earlier(interfaceEnvironment(spec, cni)), isOnVms ? earlier([]) : { ...earlier([]), note }]
}

function component(spec: BuiltSpec, cni: Flannel, layout: Layout): Component {
  return {
    name: 'flannel',
    namespace: NAMESPACE,
    source: { from: 'objects', version: cni.version, objects: objects(spec, cni, layout) },
    waitsFor: [],
    owner: 'runner',
    stateful: false,
    secrets: [],
  }
}

function objects(spec: BuiltSpec, cni: Flannel, layout: Layout): readonly KubeObject[] {
  const backend = { vxlan: { Type: 'vxlan' }, 'host-gw': { Type: 'host-gw' }, wireguard: { Type: 'wireguard' } }[
    cni.backend
  ]
  const nftables = environmentOf(spec).proxyMode === 'nftables'
  const config = {
    'cni-conf.json': json({
      name: 'cbr0',
      cniVersion: '0.3.1',
      plugins: [
        { type: 'flannel', delegate: { hairpinMode: true, isDefaultGateway: true } },
        { type: 'portmap', capabilities: { portMappings: true } },
      ],
    }),
    'net-conf.json': json({ Network: spec.network.pods, EnableNFTables: nftables, Backend: backend }),
  }
  return [
    {
      apiVersion: 'v1',
      kind: 'Namespace',
      metadata: {
        name: NAMESPACE,
        labels: { 'k8s-app': 'flannel', 'pod-security.kubernetes.io/enforce': 'privileged' },
      },
    },
    {
      apiVersion: 'v1',
      kind: 'ServiceAccount',
      metadata: { name: 'flannel', namespace: NAMESPACE, labels: { 'k8s-app': 'flannel' } },
    },
    {
      apiVersion: 'rbac.authorization.k8s.io/v1',
      kind: 'ClusterRole',
      metadata: { name: 'flannel', labels: { 'k8s-app': 'flannel' } },
      rules: [
        { apiGroups: [''], resources: ['pods'], verbs: ['get'] },
        { apiGroups: [''], resources: ['nodes'], verbs: ['get', 'list', 'watch'] },
        { apiGroups: [''], resources: ['nodes/status'], verbs: ['patch'] },
      ],
    },
    {
      apiVersion: 'rbac.authorization.k8s.io/v1',
      kind: 'ClusterRoleBinding',
      metadata: { name: 'flannel', labels: { 'k8s-app': 'flannel' } },
      roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'flannel' },
      subjects: [{ kind: 'ServiceAccount', name: 'flannel', namespace: NAMESPACE }],
    },
    {
      apiVersion: 'v1',
      kind: 'ConfigMap',
      metadata: { name: 'kube-flannel-cfg', namespace: NAMESPACE, labels: LABELS },
      data: config,
    },
    daemonSet(cni, digest(config), layout),
  ]
}

/** flanneld reads its configuration only at startup, so an annotation with its digest rolls the pods on a change. */
function daemonSet(cni: Flannel, configDigest: string, { environment, cniFile }: Layout): KubeObject {
  const image = `ghcr.io/flannel-io/flannel:v${cni.version}`
  const cniMount = { name: 'cni', mountPath: '/etc/cni/net.d' }
  const configMount = { name: 'flannel-cfg', mountPath: '/etc/kube-flannel/' }
  const copyFirst = {
    name: 'install-cni',
    image,
    command: ['cp'],
    args: ['-f', '/etc/kube-flannel/cni-conf.json', FLANNEL_CNI_FILE],
    volumeMounts: [cniMount, configMount],
  }
  const copiesLater = cniFile === 'after-subnet'
  return {
    apiVersion: 'apps/v1',
    kind: 'DaemonSet',
    metadata: { name: 'kube-flannel-ds', namespace: NAMESPACE, labels: LABELS },
    spec: {
      selector: { matchLabels: LABELS },
      template: {
        metadata: { labels: LABELS, annotations: { 'slipway.dev/config-digest': configDigest } },
        spec: {
          hostNetwork: true,
          priorityClassName: 'system-node-critical',
          serviceAccountName: 'flannel',
          affinity: {
            nodeAffinity: {
              requiredDuringSchedulingIgnoredDuringExecution: {
                nodeSelectorTerms: [
                  { matchExpressions: [{ key: 'kubernetes.io/os', operator: 'In', values: ['linux'] }] },
                ],
              },
            },
          },
          tolerations: [{ operator: 'Exists', effect: 'NoSchedule' }],
          initContainers: [
            {
              name: 'install-cni-plugin',
              image: `ghcr.io/flannel-io/flannel-cni-plugin:${CNI_PLUGIN_VERSION}`,
              command: ['cp'],
              args: ['-f', '/flannel', '/opt/cni/bin/flannel'],
              volumeMounts: [{ name: 'cni-plugin', mountPath: '/opt/cni/bin' }],
            },
            ...(copiesLater ? [] : [copyFirst]),
          ],
          containers: [
            {
              name: 'kube-flannel',
              image,
              command: copiesLater ? ['sh', '-c', START_WITH_CNI_FILE, 'flanneld'] : [FLANNELD],
              args: [
                '--ip-masq',
                '--kube-subnet-mgr',
                ...(cni.interface === undefined ? [] : [`--iface=${cni.interface}`]),
              ],
              env: [
                { name: 'POD_NAME', valueFrom: { fieldRef: { fieldPath: 'metadata.name' } } },
                { name: 'POD_NAMESPACE', valueFrom: { fieldRef: { fieldPath: 'metadata.namespace' } } },
                { name: 'EVENT_QUEUE_DEPTH', value: '5000' },
                { name: 'CONT_WHEN_CACHE_NOT_READY', value: 'false' },
                ...environment,
              ],
              resources: { requests: { cpu: '100m', memory: '50Mi' } },
              securityContext: { privileged: false, capabilities: { add: ['NET_ADMIN', 'NET_RAW'] } },
              volumeMounts: [
                { name: 'run', mountPath: '/run/flannel' },
                configMount,
                { name: 'xtables-lock', mountPath: '/run/xtables.lock' },
                ...(copiesLater ? [cniMount] : []),
              ],
            },
          ],
          volumes: [
            { name: 'run', hostPath: { path: '/run/flannel' } },
            { name: 'cni-plugin', hostPath: { path: '/opt/cni/bin' } },
            { name: 'cni', hostPath: { path: '/etc/cni/net.d' } },
            { name: 'flannel-cfg', configMap: { name: 'kube-flannel-cfg' } },
            { name: 'xtables-lock', hostPath: { path: '/run/xtables.lock', type: 'FileOrCreate' } },
          ],
        },
      },
    },
  }
}

/** Formats a JSON file for the node: two-space indentation and a final newline. */
function json(value: unknown): string {
  return `${JSON.stringify(value, null, 2)}\n`
}
