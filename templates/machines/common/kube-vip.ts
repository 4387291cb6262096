import type { KubeObject } from '../../../src/core/model/component.ts'
import type { Endpoint } from '../../../src/core/spec/cluster-spec.ts'

/** Versions before 1.1 can stall in leader election (kube-vip#1377). */
export const KUBE_VIP_IMAGE = 'ghcr.io/kube-vip/kube-vip:v1.2.3'
const CREDENTIALS = '/etc/kubernetes/admin.conf'
const SETTINGS = '/etc/kube-vip/node.yaml'
const NAMESPACE = 'kube-system'

/**
 * The pod spec for both the static pod and the DaemonSet. `kubeconfig` is the path of an admin kubeconfig on the node,
 * and `settings` that of a configuration file there, which may be missing or empty.
 */
function podSpec({ host, port }: Endpoint, kubeconfig: string, settings?: string): object {
  const env: Readonly<Record<string, string>> = {
    address: host,
    port: String(port),
    vip_subnet: '32',
    vip_arp: 'true',
    cp_enable: 'true',
    cp_namespace: NAMESPACE,
    svc_enable: 'false',
    vip_leaderelection: 'true',
    vip_leasename: 'plndr-cp-lock',
    // A slow disk delays lease renewal. With the default 5, 3 and 1 seconds the virtual IP would flap (kube-vip#282).
    vip_leaseduration: '15',
    vip_renewdeadline: '10',
    vip_retryperiod: '2',
    k8s_config_file: CREDENTIALS,
  }
  return {
    hostNetwork: true,
    // kube-vip reaches the local API server under this name, which is in its certificate.
    hostAliases: [{ ip: '127.0.0.1', hostnames: ['kubernetes'] }],
    priorityClassName: 'system-node-critical',
    containers: [
      {
        name: 'kube-vip',
        image: KUBE_VIP_IMAGE,
        imagePullPolicy: 'IfNotPresent',
        args: ['manager', ...(settings === undefined ? [] : [`--config-file=${SETTINGS}`])],
        env: Object.entries(env).map(([name, value]) => ({ name, value })),
        securityContext: { capabilities: { add: ['NET_ADMIN', 'NET_RAW'], drop: ['ALL'] } },
        volumeMounts: [
          { name: 'kubeconfig', mountPath: CREDENTIALS, readOnly: true },
          ...(settings === undefined ? [] : [{ name: 'settings', mountPath: SETTINGS, readOnly: true }]),
        ],
      },
    ],
    volumes: [
      { name: 'kubeconfig', hostPath: { path: kubeconfig, type: 'File' } },
      ...(settings === undefined ? [] : [{ name: 'settings', hostPath: { path: settings, type: 'FileOrCreate' } }]),
    ],
  }
}

/**
 * kube-vip as a static pod on a kubeadm control plane. `admin.conf` cannot acquire a lease until `kubeadm init` has
 * granted its permissions, so the runner substitutes `super-admin.conf` until then (kube-vip#684).
 * @see https://kube-vip.io/docs/installation/static/
 */
export function kubeVipPod(endpoint: Endpoint): KubeObject {
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: 'kube-vip', namespace: NAMESPACE },
    spec: podSpec(endpoint, CREDENTIALS),
  }
}

/**
 * kube-vip on every K3s server. It uses the local API server, so it needs neither the virtual IP nor Services, which do
 * not work until Cilium is installed.
 * @see https://kube-vip.io/docs/usage/k3s/
 */
export function kubeVipDaemonSet(endpoint: Endpoint, settings: string | undefined): KubeObject {
  const labels = { 'app.kubernetes.io/name': 'kube-vip' }
  return {
    apiVersion: 'apps/v1',
    kind: 'DaemonSet',
    metadata: { name: 'kube-vip', namespace: NAMESPACE, labels },
    spec: {
      selector: { matchLabels: labels },
      template: {
        metadata: { labels },
        spec: {
          ...podSpec(endpoint, '/etc/rancher/k3s/k3s.yaml', settings),
          nodeSelector: { 'node-role.kubernetes.io/control-plane': 'true' },
          tolerations: [
            { effect: 'NoSchedule', operator: 'Exists' },
            { effect: 'NoExecute', operator: 'Exists' },
          ],
        },
      },
    },
  }
}
