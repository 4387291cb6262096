import { isRecord } from '../../src/core/base/records.ts'
import type { KubeObject } from '../../src/core/model/component.ts'
import type { KubernetesFacts } from '../../src/core/model/facts.ts'
import { formatEndpoint, parseEndpoint } from '../../src/core/model/steps/endpoint.ts'
import { KUBELET_PODS, NODE_PREFIX } from '../../src/core/catalog/kubelet.ts'
import { formatSubnet, parseSubnet, rangeOf, subnetOf } from '../../src/core/base/ipv4.ts'
import { tryYaml } from '../../src/core/base/yaml-documents.ts'
import { extraArgument } from '../cluster/kubeadm-config.ts'
import type { KubeApi } from '../clients/kube-api.ts'

/** Values from the API are untrusted. The longest valid one is a DNS name. */
const MAX_TEXT = 253
const MAX_NAMES = 200

/** Matches the Corefile that K3s writes. One with more zones was edited by a user and is ignored. */
const DOMAIN = /^\s*kubernetes\s+([a-z0-9.-]+)\s+in-addr\.arpa\s/m

/** Flannel, including the one in K3s, annotates each node with its backend. */
export const FLANNEL = 'flannel.alpha.coreos.com/backend-type'

type Settings = NonNullable<KubernetesFacts['made']>

/**
 * The settings that a cluster was created with and cannot change. kubeadm stores them in ConfigMaps. For other clusters,
 * and if that is invalid, they are inferred from allocated addresses.
 * @see
 * https://kubernetes.io/docs/reference/setup-tools/kubeadm/implementation-details/#save-the-kubeadm-clusterconfiguration-in-a-configmap-for-later-reference
 */
export async function immutableSettings(kube: KubeApi, nodes: readonly KubeObject[]): Promise<Settings> {
  const invalid: string[] = []
  const read = async (name: string, key: string): Promise<Document | undefined> => {
    const yaml = dataOf(await kube.get(configMap(name)))[key]
    const document = tryYaml(yaml ?? '')
    if (isRecord(document)) return document
    if (yaml !== undefined) invalid.push(name)
    return undefined
  }
  const config = await read('kubeadm-config', 'ClusterConfiguration')
  const settings =
    config === undefined
      ? await fromAllocations(kube, nodes)
      : fromKubeadm(config, await read('kubelet-config', 'kubelet'), await read('kube-proxy', 'config.conf'))
  return invalid.length === 0 ? settings : { ...settings, invalidConfigMaps: invalid }
}

async function fromAllocations(kube: KubeApi, nodes: readonly KubeObject[]): Promise<Settings> {
  const service = await kube.get({ apiVersion: 'v1', kind: 'Service', namespace: 'default', name: 'kubernetes' })
  const address = isRecord(service?.['spec']) ? text(service['spec']['clusterIP']) : undefined
  const corefile = dataOf(await kube.get(configMap('coredns')))['Corefile'] ?? ''
  const podCidrs = nodes.flatMap(({ spec }) => (isRecord(spec) ? (text(spec['podCIDR']) ?? []) : []))
  return withoutUndefined({
    partly: true,
    pods: enclosingSubnet(podCidrs),
    nodePrefix: customPrefix(parseSubnet(podCidrs[0] ?? '')?.prefix),
    services: address === undefined ? undefined : enclosingSubnet([`${address}/32`]),
    dnsDomain: text(DOMAIN.exec(corefile)?.[1]),
    cni: nodes.some(({ metadata }) => metadata.annotations?.[FLANNEL] !== undefined) ? 'flannel' : undefined,
  })
}

type Document = Readonly<Record<string, unknown>>

function fromKubeadm(cluster: Document, kubelet: Document = {}, proxy: Document = {}): Settings {
  const networking = isRecord(cluster['networking']) ? cluster['networking'] : {}
  const names = isRecord(cluster['apiServer']) ? cluster['apiServer']['certSANs'] : undefined
  const { kind, maxPods = KUBELET_PODS, featureGates } = kubelet
  const endpoint = text(cluster['controlPlaneEndpoint'])
  return withoutUndefined({
    endpoint: endpoint && formatEndpoint(parseEndpoint(endpoint)),
    pods: text(networking['podSubnet']),
    services: text(networking['serviceSubnet']),
    dnsDomain: text(networking['dnsDomain']),
    nodePrefix: customPrefix(Number(extraArgument(cluster['controllerManager'], 'node-cidr-mask-size'))),
    certSANs: Array.isArray(names) ? names.flatMap((name: unknown) => text(name) ?? []).slice(0, MAX_NAMES) : undefined,
    maxPods: kind !== undefined && Number.isSafeInteger(maxPods) ? Number(maxPods) : undefined,
    proxyMode: text(proxy['mode']),
    featureGates: kind === undefined ? undefined : gatesOf(featureGates),
  })
}

function customPrefix(prefix: number | undefined): number | undefined {
  return Number.isSafeInteger(prefix) && prefix !== NODE_PREFIX ? prefix : undefined
}

function gatesOf(gates: unknown): Readonly<Record<string, boolean>> {
  return Object.fromEntries(
    Object.entries(isRecord(gates) ? gates : {})
      .flatMap(([gate, on]) => (text(gate) !== undefined && typeof on === 'boolean' ? [[gate, on] as const] : []))
      .slice(0, MAX_NAMES),
  )
}

/** The smallest subnet that contains all of these. */
function enclosingSubnet(cidrs: readonly string[]): string | undefined {
  const ranges = cidrs.flatMap((cidr) => parseSubnet(cidr) ?? []).map(rangeOf)
  if (ranges.length === 0) return undefined
  const first = Math.min(...ranges.map((range) => range.first))
  const last = Math.max(...ranges.map((range) => range.last))
  let prefix = 32
  while (rangeOf(subnetOf(first, prefix)).last < last) prefix -= 1
  return formatSubnet(subnetOf(first, prefix))
}

function configMap(name: string) {
  return { apiVersion: 'v1', kind: 'ConfigMap', namespace: 'kube-system', name }
}

function dataOf(object: KubeObject | undefined): Readonly<Record<string, string>> {
  const data = object?.['data']
  return isRecord(data) ? (data as Readonly<Record<string, string>>) : {}
}

function text(value: unknown): string | undefined {
  return typeof value === 'string' && value !== '' && value.length <= MAX_TEXT ? value : undefined
}

function withoutUndefined(settings: { readonly [K in keyof Settings]: Settings[K] | undefined }): Settings {
  return Object.fromEntries(Object.entries(settings).filter(([, value]) => value !== undefined))
}
