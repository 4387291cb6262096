import {
  type Addon,
  addonRelease,
  defaultAddonRelease,
  IMAGES,
  k3sVersion,
  kubernetesVersion,
  minorOf,
} from '../catalog/catalog.ts'
import { DEFAULT_KEY_TYPE } from '../rotation/key-type.ts'
import type { FileProblem } from '../model/problem.ts'
import type { ClusterDocument } from './cluster-document.ts'
import type * as spec from './cluster-spec.ts'
import { DRAIN_TIMEOUT } from './document/operations.ts'
import type { ProviderDocument } from './document/provider.ts'
import { type Draft, problemAt } from './draft.ts'
import { expandName, MAX_MACHINES } from './expansion.ts'
import { parseAddress, parseRange } from './ipv4.ts'
import { durationSeconds } from './notation.ts'
import { expandMachine, resolveReservation } from './resolve-machine.ts'
import type { Path, SourceText } from './source-text.ts'

/** What the file does not say itself: the repository that it lies in. */
export interface SpecContext {
  readonly repository: spec.Repository
  /** The file has been applied, perhaps by an earlier release. Checks added since then do not reject it. */
  readonly applied?: true
}

/**
 * From what a person wrote to what Slipway works with. Where a version or a reference cannot be resolved the written text
 * stays, and the checks report it; only what leaves no machine to speak of is reported here.
 * @param origins - Index in the file of each machine entry, as broken entries were left out before.
 */
export function resolve(
  document: ClusterDocument,
  context: SpecContext,
  source: SourceText,
  origins: readonly number[],
): { readonly draft: Draft; readonly problems: readonly FileProblem[] } {
  const problems: FileProblem[] = []
  const places = new Map<spec.Machine, Path>()
  const { spec: wanted, metadata } = document
  const pathOf = (i: number): Path => ['spec', 'machines', origins[i] ?? i]
  const excess = firstInExcess(wanted.machines)
  if (excess !== undefined) problems.push(tooManyMachines(source, pathOf(excess)))
  // Of too many machines none is made: the file may be anybody's.
  const machines = (excess === undefined ? wanted.machines : []).flatMap((entry, i) => {
    const path = pathOf(i)
    const expanded = expandMachine(entry, path, source, problems)
    for (const machine of expanded) places.set(machine, path)
    return expanded
  })
  const ordered = [
    ...machines.filter(({ role }) => role === 'control-plane'),
    ...machines.filter(({ role }) => role === 'worker'),
  ]
  const kubernetes = resolveKubernetes(wanted.kubernetes)
  const resolved: spec.ClusterSpec = {
    name: metadata.name,
    repository: context.repository,
    lifecycle: wanted.lifecycle,
    kubernetes,
    endpoint: resolveEndpoint(wanted.endpoint, ordered),
    network: { ...wanted.network, cni: resolveCni(wanted.network.cni, kubernetes.version) },
    providers: Object.fromEntries(
      Object.entries(wanted.providers).map(([name, provider]) => [name, resolveProvider(provider)]),
    ),
    machines: ordered,
    gitops: resolveGitops(wanted.gitops, metadata.name, context, kubernetes.version),
    components: wanted.components,
    mirrors: wanted.mirrors,
    upgrades: {
      parallel: wanted.upgrades?.parallel ?? 1,
      drainTimeoutSeconds: durationSeconds(wanted.upgrades?.drainTimeout ?? DRAIN_TIMEOUT),
      ...resolveUpdates(wanted.upgrades?.osPackages),
      ...(wanted.upgrades?.window === undefined ? {} : { window: wanted.upgrades.window }),
    },
    ...resolveBackup(wanted.backup),
    floatingVersions: floatingVersions(wanted),
  }
  return {
    draft: {
      spec: resolved,
      document,
      source,
      placeOf: (machine) => places.get(machine) ?? ['spec', 'machines'],
      complete: problems.length === 0,
      assumed: new Set(),
    },
    problems,
  }
}

/** The entry with which the machines become more than {@link MAX_MACHINES}. */
function firstInExcess(entries: ClusterDocument['spec']['machines']): number | undefined {
  let machines = 0
  const at = entries.findIndex(({ name }) => {
    machines += expandName(name)?.length ?? 0
    return machines > MAX_MACHINES
  })
  return at < 0 ? undefined : at
}

function tooManyMachines(source: SourceText, path: Path): FileProblem {
  return problemAt(
    { source },
    [...path, 'name'],
    [
      'spec.too-many-machines',
      `with this entry the cluster has more than ${MAX_MACHINES} machines`,
      'Make the ranges smaller, or divide the machines among several clusters.',
    ],
  )
}

function floatingVersions({ kubernetes, network, gitops }: ClusterDocument['spec']): spec.FloatingVersions {
  const written = { kubernetes: kubernetes.version, cni: network.cni.version, engine: gitops.version }
  return Object.fromEntries(
    Object.entries(written).flatMap(([part, version]): [string, spec.Floating][] => {
      if (version === undefined) return [[part, 'minor']]
      return version === minorOf(version) ? [[part, 'patch']] : []
    }),
  )
}

function addonVersion(addon: Addon, requested: string | undefined, kubernetes: string): string {
  const release = requested === undefined ? defaultAddonRelease(addon, kubernetes) : addonRelease(addon, requested)
  return release?.version ?? requested ?? ''
}

function resolveKubernetes(wanted: ClusterDocument['spec']['kubernetes']): spec.Kubernetes {
  const kubelet = {
    featureGates: wanted.kubelet.featureGates,
    ...(wanted.kubelet.maxPods === undefined ? {} : { maxPods: wanted.kubelet.maxPods }),
    ...(wanted.kubelet.systemReserved === undefined
      ? {}
      : { systemReserved: resolveReservation(wanted.kubelet.systemReserved) }),
  }
  switch (wanted.distribution) {
    case 'kubeadm':
      return {
        distribution: 'kubeadm',
        version: kubernetesVersion(wanted.version) ?? wanted.version,
        runtime: resolveRuntime(wanted.runtime),
        kubelet,
        proxyMode: wanted.proxyMode,
        firewall: wanted.firewall,
        packages: wanted.packages,
      }
    case 'k3s':
      return {
        distribution: 'k3s',
        version: k3sVersion(wanted.version) ?? wanted.version,
        datastore: wanted.datastore,
        disable: wanted.disable,
        secretsEncryption: wanted.secretsEncryption,
        embeddedRegistry: wanted.embeddedRegistry,
        kubelet,
        packages: wanted.packages,
        ...(wanted.tailnet === undefined ? {} : { tailnet: resolveTailnet(wanted.tailnet) }),
      }
    case 'kubespray':
      return {
        distribution: 'kubespray',
        version: wanted.version,
        release: wanted.release,
        runtime: resolveRuntime(wanted.runtime),
        kubelet,
        proxyMode: wanted.proxyMode,
        nodeLocalDns: wanted.nodeLocalDns,
        variables: wanted.variables,
      }
    default:
      return wanted satisfies never
  }
}

function resolveTailnet({
  cidr,
  interface: device,
  connection,
}: NonNullable<Extract<ClusterDocument['spec']['kubernetes'], { distribution: 'k3s' }>['tailnet']>): spec.Tailnet {
  return { cidr, interface: device, ...(connection === undefined ? {} : { connection }) }
}

function resolveUpdates(wanted: spec.OsUpdatePolicy | 'never' | undefined): Pick<spec.Upgrades, 'osPackages'> {
  return wanted === undefined || wanted === 'never' ? {} : { osPackages: wanted }
}

function resolveBackup(wanted: ClusterDocument['spec']['backup']): Pick<spec.ClusterSpec, 'backup'> {
  if (wanted?.etcd === undefined) return {}
  const { schedule, keep, recipients, s3 } = wanted.etcd
  return { backup: { etcd: { schedule, keep, recipients, ...(s3 === undefined ? {} : { s3 }) } } }
}

function resolveRuntime(
  wanted: 'containerd' | 'crio' | { kind: 'containerd' | 'crio'; version?: string | undefined },
): spec.Runtime {
  if (typeof wanted === 'string') return { kind: wanted }
  return { kind: wanted.kind, ...(wanted.version === undefined ? {} : { version: wanted.version }) }
}

function resolveCni(wanted: ClusterDocument['spec']['network']['cni'], kubernetes: string): spec.Cni {
  const version = addonVersion(wanted.kind, wanted.version, kubernetes)
  switch (wanted.kind) {
    case 'cilium': {
      const { loadBalancer } = wanted
      return {
        kind: 'cilium',
        version,
        encryption: wanted.encryption,
        routing: wanted.routing,
        ...(loadBalancer === undefined
          ? {}
          : {
              loadBalancer: {
                announce: loadBalancer.announce,
                interfaces: loadBalancer.interfaces,
                addresses: loadBalancer.addresses.map(parseRange).filter((range) => range !== undefined),
              },
            }),
        gatewayApi: wanted.gatewayApi,
        ingress: wanted.ingress,
        hubble: { relay: wanted.hubble.relay ?? wanted.hubble.ui, ui: wanted.hubble.ui },
        ...(wanted.mtu === undefined ? {} : { mtu: wanted.mtu }),
      }
    }
    case 'flannel':
      return {
        kind: 'flannel',
        version,
        backend: wanted.backend,
        ...(wanted.interface === undefined ? {} : { interface: wanted.interface }),
      }
    case 'calico':
      return {
        kind: 'calico',
        version,
        encapsulation: wanted.encapsulation,
        networkPolicy: wanted.networkPolicy,
        ...(wanted.mtu === undefined ? {} : { mtu: wanted.mtu }),
      }
    default:
      return wanted satisfies never
  }
}

function resolveEndpoint(
  wanted: ClusterDocument['spec']['endpoint'],
  machines: readonly spec.Machine[],
): spec.Endpoint {
  const planes = machines.filter(({ role }) => role === 'control-plane')
  const first = planes[0]?.address ?? ''
  if (wanted === undefined) return { host: first, port: 6443, keptBy: 'control-plane', certSANs: [] }
  const own = planes.length <= 1 && (wanted.address === first || parseAddress(wanted.address) === undefined)
  return {
    host: wanted.address,
    port: wanted.port,
    keptBy: wanted.keptBy ?? (own ? 'control-plane' : 'kube-vip'),
    certSANs: wanted.certSANs,
  }
}

function resolveProvider(wanted: ProviderDocument): spec.Provider {
  return {
    kind: 'proxmox',
    connection: wanted.connection,
    image: resolveImage(wanted.image),
    storage: wanted.storage,
    imageStorage: wanted.imageStorage,
    bridge: wanted.bridge,
    ...(wanted.vlan === undefined ? {} : { vlan: wanted.vlan }),
    gateway: wanted.gateway,
    nameservers: wanted.nameservers.length === 0 ? [wanted.gateway] : wanted.nameservers,
    ...(wanted.searchDomain === undefined ? {} : { searchDomain: wanted.searchDomain }),
    ...(wanted.pool === undefined ? {} : { pool: wanted.pool }),
    cpuType: wanted.cpuType,
    ...(wanted.template === undefined ? {} : { template: wanted.template }),
    user: wanted.user,
    authorizedKeys: wanted.authorizedKeys,
  }
}

/** With a template no image is fetched; its fields are then empty. */
function resolveImage(wanted: ProviderDocument['image']): spec.Image {
  if (wanted === undefined) return { name: '', url: '', file: '' }
  if (typeof wanted === 'string') return IMAGES[wanted] ?? { name: wanted, url: '', file: '' }
  const [algorithm, value = ''] = wanted.checksum.split(':')
  return {
    name: wanted.file,
    url: wanted.url,
    file: wanted.file,
    checksum: { algorithm: algorithm === 'sha512' ? 'sha512' : 'sha256', value },
  }
}

function resolveGitops(
  wanted: ClusterDocument['spec']['gitops'],
  name: string,
  context: SpecContext,
  kubernetes: string,
): spec.Gitops {
  const { repository } = wanted
  return {
    engine: wanted.engine,
    version: addonVersion(wanted.engine, wanted.version, kubernetes),
    repository:
      repository === undefined
        ? context.repository
        : { sshUrl: repository.url, branch: repository.branch, knownHosts: repository.knownHosts },
    // Left out where it is the usual one: digests of plans stay what they were before there was a choice.
    ...(wanted.keyType === DEFAULT_KEY_TYPE ? {} : { keyType: wanted.keyType }),
    apps: wanted.apps ?? `clusters/${name}/apps`,
    interval: wanted.interval,
    secrets: wanted.secrets,
  }
}
