import { oidcFlags, splitFlag } from '../../../src/core/settings/access.ts'
import { gatesFlag } from '../../../src/core/catalog/feature-gates.ts'
import { KUBE_VIP_MANIFEST } from '../../../src/core/distributions/kubeadm/kube-vip.ts'
import { manifest } from '../../../src/core/gitops/manifest.ts'
import type { Blueprint, NodeDocuments, NodeFile } from '../../../src/core/model/blueprint.ts'
import type { BuiltSpec, Kubeadm, Machine } from '../../../src/core/spec/cluster-spec.ts'
import { formatEndpoint } from '../../../src/core/model/steps/endpoint.ts'
import type { KubeadmDocument } from '../../../src/core/model/steps/kubeadm.ts'
import { kubeVipPod } from '../common/kube-vip.ts'
import { gatesField } from './kubelet.ts'
import { runtimeSocket } from './recipe.ts'
import { taintsOf } from '../../../src/core/derived/scheduling.ts'

const API = 'kubeadm.k8s.io/v1beta4'
const API_PORT = 6443
/** Concurrent image pulls per node. The kubelet's default is one. */
const PARALLEL_PULLS = 5

export function kubeadmMembership(spec: BuiltSpec, kubernetes: Kubeadm): Pick<Blueprint, 'kubeadm' | 'kubeVipFiles'> {
  return {
    kubeadm: nodeDocuments(spec, kubernetes),
    ...(spec.endpoint.keptBy === 'kube-vip' && { kubeVipFiles: (addresses) => kubeVipFiles(spec, addresses) }),
  }
}

/** kubeadm's input for each machine. The first control plane has documents for both init and join. */
function nodeDocuments(spec: BuiltSpec, kubernetes: Kubeadm): Readonly<Record<string, NodeDocuments>> {
  const first = spec.machines.find(({ role }) => role === 'control-plane')
  return Object.fromEntries(
    spec.machines.map((machine) => {
      const join = joinDocuments(spec, kubernetes, machine)
      const documents =
        machine === first ? { config: initDocuments(spec, kubernetes, machine), join } : { config: join }
      return [machine.name, { ...documents, files: staticPods(spec, machine) }]
    }),
  )
}

function staticPods(spec: BuiltSpec, machine: Machine): readonly NodeFile[] {
  if (machine.role !== 'control-plane' || spec.endpoint.keptBy !== 'kube-vip') return []
  return kubeVipFiles(spec, [spec.endpoint.host])
}

/** kube-vip splits its address at commas (`startNetworking` in pkg/cluster/cluster.go). */
function kubeVipFiles({ endpoint }: BuiltSpec, addresses: readonly string[]): readonly NodeFile[] {
  const pod = kubeVipPod({ ...endpoint, host: addresses.join(',') })
  return [{ path: KUBE_VIP_MANIFEST, mode: '0600', content: manifest([pod]) }]
}

/**
 * The documents of `kubeadm init --config` for the first control plane. Bootstrap token and certificate key are added
 * by the runner on the LAN.
 * @see https://kubernetes.io/docs/reference/config-api/kubeadm-config.v1beta4/
 */
function initDocuments(spec: BuiltSpec, kubernetes: Kubeadm, machine: Machine): readonly KubeadmDocument[] {
  return [
    {
      apiVersion: API,
      kind: 'InitConfiguration',
      localAPIEndpoint: { advertiseAddress: machine.address, bindPort: API_PORT },
      nodeRegistration: registration(spec, kubernetes, machine),
      ...(withoutProxy(spec) ? { skipPhases: ['addon/kube-proxy'] } : {}),
    },
    clusterConfiguration(spec, kubernetes),
    kubeletConfiguration(spec, kubernetes),
    ...(withoutProxy(spec)
      ? []
      : [
          {
            apiVersion: 'kubeproxy.config.k8s.io/v1alpha1',
            kind: 'KubeProxyConfiguration',
            mode: kubernetes.proxyMode,
            clusterCIDR: spec.network.pods,
            ...gatesField(kubernetes.featureGates?.kubeProxy),
          },
        ]),
  ]
}

/** `JoinConfiguration` without discovery and certificate key, which the runner adds. */
function joinDocuments(spec: BuiltSpec, kubernetes: Kubeadm, machine: Machine): readonly KubeadmDocument[] {
  return [
    {
      apiVersion: API,
      kind: 'JoinConfiguration',
      nodeRegistration: registration(spec, kubernetes, machine),
      ...(machine.role === 'control-plane'
        ? { controlPlane: { localAPIEndpoint: { advertiseAddress: machine.address, bindPort: API_PORT } } }
        : {}),
    },
  ]
}

/** Cilium replaces kube-proxy. The ClusterConfiguration must say so too, or an upgrade would reinstall it. */
function withoutProxy(spec: BuiltSpec): boolean {
  return spec.network.cni.kind === 'cilium'
}

/**
 * The address is explicit, because a machine with two networks would pick one itself. The spec's taints apply from
 * registration. Without workers the control plane taint is omitted, so that pods can be scheduled.
 */
function registration(spec: BuiltSpec, kubernetes: Kubeadm, machine: Machine): object {
  const taints = taintsOf(spec, machine)
  return {
    name: machine.name,
    criSocket: runtimeSocket(kubernetes),
    imagePullSerial: false,
    ...(machine.role === 'control-plane' || taints.length > 0 ? { taints } : {}),
    kubeletExtraArgs: [{ name: 'node-ip', value: machine.address }],
  }
}

function clusterConfiguration(spec: BuiltSpec, kubernetes: Kubeadm): KubeadmDocument {
  const controlPlanes = spec.machines.filter(({ role }) => role === 'control-plane')
  const names = [spec.endpoint.host, ...spec.endpoint.certSANs, ...controlPlanes.map(({ address }) => address)]
  const { featureGates, nodePrefix } = kubernetes
  const apiServer = extraArgs({
    'feature-gates': gatesFlag(featureGates?.apiServer),
    ...Object.fromEntries(oidcFlags(spec).map(splitFlag)),
  })
  const controllerManager = extraArgs({
    'feature-gates': gatesFlag(featureGates?.controllerManager),
    'node-cidr-mask-size': String(nodePrefix ?? ''),
  })
  const scheduler = extraArgs({ 'feature-gates': gatesFlag(featureGates?.scheduler) })
  return {
    apiVersion: API,
    kind: 'ClusterConfiguration',
    clusterName: spec.name,
    kubernetesVersion: `v${kubernetes.version}`,
    // Set even for a single control plane, because kubeadm joins no other without it.
    controlPlaneEndpoint: formatEndpoint(spec.endpoint),
    networking: {
      dnsDomain: spec.network.dnsDomain,
      podSubnet: spec.network.pods,
      serviceSubnet: spec.network.services,
    },
    apiServer: { certSANs: [...new Set(names)], ...apiServer },
    ...(controllerManager === undefined ? {} : { controllerManager }),
    ...(scheduler === undefined ? {} : { scheduler }),
    ...(withoutProxy(spec) ? { proxy: { disabled: true } } : {}),
  }
}

function kubeletConfiguration(spec: BuiltSpec, kubernetes: Kubeadm): KubeadmDocument {
  const { maxPods, featureGates } = kubernetes.kubelet
  return {
    apiVersion: 'kubelet.config.k8s.io/v1beta1',
    kind: 'KubeletConfiguration',
    cgroupDriver: 'systemd',
    clusterDomain: spec.network.dnsDomain,
    failSwapOn: true,
    serializeImagePulls: false,
    maxParallelImagePulls: PARALLEL_PULLS,
    ...(maxPods === undefined ? {} : { maxPods }),
    // With `kubernetes.featureGates`, the kubelet's gates are in a drop-in on each host, where they can change later.
    ...(kubernetes.featureGates === undefined ? gatesField(featureGates) : {}),
  }
}

/** Flags with an empty value are left out. */
function extraArgs(flags: Readonly<Record<string, string>>): object | undefined {
  const list = Object.entries(flags).flatMap(([name, value]) => (value === '' ? [] : [{ name, value }]))
  return list.length === 0 ? undefined : { extraArgs: list }
}
