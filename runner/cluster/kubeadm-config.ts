// The configuration that kubeadm stores in the cluster and uses for joins and upgrades.
import { isRecord } from '../../src/core/base/records.ts'
import { splitFlag } from '../../src/core/settings/access.ts'
import { gatesFlag } from '../../src/core/catalog/feature-gates.ts'
import { yamlDocument } from '../../src/core/gitops/manifest.ts'
import type { GateFlags } from '../../src/core/model/facts.ts'
import { type ClusterEndpoint, formatEndpoint } from '../../src/core/model/steps/endpoint.ts'
import { Problem } from '../../src/core/base/problem.ts'
import { tryYaml } from '../../src/core/base/yaml-documents.ts'
import type { KubeApi } from '../clients/kube-api.ts'

type Document = Readonly<Record<string, unknown>>

/** The entry in Slipway's record that marks the gates as managed. It is `CHANGING` during a change. */
export const GATES_RECORD = 'feature-gates'
/** The same for the API server's OIDC flags. */
export const OIDC_RECORD = 'oidc'

const CLUSTER = { name: 'kubeadm-config', key: 'ClusterConfiguration' } as const
const PROXY = { name: 'kube-proxy', key: 'config.conf' } as const
export const KUBEADM_CONFIG = configMap(CLUSTER.name)
const CONTROL_PLANE = ['apiServer', 'controllerManager', 'scheduler'] as const

/** The value of a flag in a component's section of the ClusterConfiguration. */
export function extraArgument(component: unknown, name: string): string | undefined {
  const value = extraArguments(component).findLast((argument) => argument['name'] === name)?.['value']
  return typeof value === 'string' ? value : undefined
}

function extraArguments(component: unknown): readonly Document[] {
  const list: unknown = isRecord(component) ? component['extraArgs'] : undefined
  return Array.isArray(list) ? list.filter((argument: unknown) => isRecord(argument)) : []
}

export async function readStoredGates(kube: KubeApi): Promise<GateFlags> {
  const cluster = await read(kube, CLUSTER)
  const proxy = (await read(kube, PROXY))?.['featureGates']
  const proxyGates = Object.entries(isRecord(proxy) ? proxy : {}).map(([gate, on]) => [gate, on === true] as const)
  const flags = [
    ...CONTROL_PLANE.map((name) => [name, extraArgument(cluster?.[name], 'feature-gates') ?? ''] as const),
    ['kubeProxy', gatesFlag(Object.fromEntries(proxyGates))] as const,
  ]
  return Object.fromEntries(flags.filter(([, flag]) => flag !== ''))
}

/** Replaces the gates and keeps every other setting. */
export async function writeStoredGates(kube: KubeApi, gates: GateFlags): Promise<void> {
  const cluster = await read(kube, CLUSTER)
  if (cluster === undefined) throw unreadable(CLUSTER.name)
  const sections = CONTROL_PLANE.map((name) => {
    const section = cluster[name]
    const others = extraArguments(section).filter((argument) => argument['name'] !== 'feature-gates')
    const own = gates[name] === undefined ? [] : [{ name: 'feature-gates', value: gates[name] }]
    return [name, { ...(isRecord(section) ? section : {}), extraArgs: [...others, ...own] }] as const
  })
  await write(kube, CLUSTER, { ...cluster, ...Object.fromEntries(sections) })
  const proxy = await read(kube, PROXY)
  if (proxy === undefined) return
  const pairs = (gates.kubeProxy?.split(',') ?? []).map((pair) => [pair.split('=')[0], pair.endsWith('=true')] as const)
  await write(kube, PROXY, { ...proxy, featureGates: Object.fromEntries(pairs) })
}

/** The API server's OIDC flags as sorted words `name=value`. */
export async function readStoredOidc(kube: KubeApi): Promise<string> {
  const flags = extraArguments((await read(kube, CLUSTER))?.['apiServer']).filter(isOidcArgument)
  return flags
    .map(({ name, value }) => `${String(name)}=${String(value)}`)
    .sort()
    .join(' ')
}

/** Replaces the OIDC flags and keeps every other setting. */
export async function writeStoredOidc(kube: KubeApi, flags: readonly string[]): Promise<void> {
  const cluster = await read(kube, CLUSTER)
  if (cluster === undefined) throw unreadable(CLUSTER.name)
  const section = cluster['apiServer']
  const extraArgs = [
    ...extraArguments(section).filter((argument) => !isOidcArgument(argument)),
    ...flags.map(splitFlag).map(([name, value]) => ({ name, value })),
  ]
  await write(kube, CLUSTER, { ...cluster, apiServer: { ...(isRecord(section) ? section : {}), extraArgs } })
}

function isOidcArgument({ name }: Document): boolean {
  return typeof name === 'string' && name.startsWith('oidc-')
}

/** The patch of {@link KUBEADM_CONFIG} that sets the endpoint and adds certificate names, unless it has them. */
export async function endpointPatch(
  kube: KubeApi,
  endpoint: ClusterEndpoint,
  names: readonly string[],
): Promise<Document | undefined> {
  const cluster = await read(kube, CLUSTER)
  if (cluster === undefined) throw unreadable(CLUSTER.name)
  const section = isRecord(cluster['apiServer']) ? cluster['apiServer'] : {}
  const stored: readonly unknown[] = Array.isArray(section['certSANs']) ? section['certSANs'] : []
  const missing = names.filter((name) => !stored.includes(name))
  const controlPlaneEndpoint = formatEndpoint(endpoint)
  if (cluster['controlPlaneEndpoint'] === controlPlaneEndpoint && missing.length === 0) return undefined
  const apiServer = { ...section, certSANs: [...stored, ...missing] }
  return { data: { [CLUSTER.key]: yamlDocument({ ...cluster, controlPlaneEndpoint, apiServer }) } }
}

type Location = typeof CLUSTER | typeof PROXY

async function read(kube: KubeApi, { name, key }: Location): Promise<Document | undefined> {
  const data = (await kube.get(configMap(name)))?.['data']
  const text = isRecord(data) ? data[key] : undefined
  if (typeof text !== 'string') return undefined
  const document = tryYaml(text)
  if (isRecord(document)) return document
  throw unreadable(name)
}

async function write(kube: KubeApi, { name, key }: Location, document: Document): Promise<void> {
  await kube.patch(configMap(name), { data: { [key]: yamlDocument(document) } })
}

function configMap(name: string) {
  return { apiVersion: 'v1', kind: 'ConfigMap', namespace: 'kube-system', name }
}

function unreadable(name: string): Problem {
  return new Problem({
    code: 'kubeadm.feature-gates',
    what: `the ConfigMap ${name} does not hold a valid configuration`,
    remedy: `Fix it with \`kubectl -n kube-system edit configmap ${name}\`.`,
    retry: 'never',
  })
}
