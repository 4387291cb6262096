import { valueAt } from '../base/records.ts'
import { type Addon, addonRelease, DEFAULT_KUBERNETES, defaultAddonRelease, minorOf } from '../catalog/catalog.ts'
import type { DistributionSpec } from '../distributions/distribution-spec.ts'
import { distributions } from '../distributions/index.ts'
import { providerOf, providers } from '../providers/index.ts'
import { DEFAULT_KEY_TYPE } from '../spec/key-type.ts'
import type { FileProblem } from '../base/problem.ts'
import type { ClusterDocument, ImportedDocument } from '../spec/cluster-document.ts'
import type * as spec from '../spec/cluster-spec.ts'
import { DRAIN_TIMEOUT } from '../spec/document/operations.ts'
import type { ProviderSpec } from '../providers/provider-spec.ts'
import type { ProviderDocument } from '../spec/providers/index.ts'
import { type Draft, problemAt } from '../spec/draft.ts'
import { expandName, MAX_MACHINES } from '../spec/expansion.ts'
import { parseAddress, parseRange } from '../base/ipv4.ts'
import { durationSeconds } from '../spec/notation.ts'
import { expandMachine } from './resolve-machine.ts'
import type { Path, SourceText } from '../spec/source-text.ts'

/** Information about a cluster file that is not in its text. */
export interface SpecContext {
  readonly repository: spec.Repository
  /** The file has been applied, perhaps by an earlier release. Checks added since then do not reject it. */
  readonly applied?: true
}

/**
 * Converts a document to a `BuiltSpec`. A version or reference that cannot be resolved is left as written, for the
 * checks to report. Only entries that cannot be expanded into machines are reported here.
 * @param origins - The index in the file of each machine entry. Invalid entries have already been removed.
 */
export function resolve(
  document: ClusterDocument,
  context: SpecContext,
  source: SourceText,
  origins: readonly number[],
): { readonly draft: Draft; readonly problems: readonly FileProblem[] } {
  const problems: FileProblem[] = []
  const paths = new Map<spec.Machine, Path>()
  const { spec: input, metadata } = document
  const pathOf = (i: number): Path => ['spec', 'machines', origins[i] ?? i]
  const excess = firstEntryOverLimit(input.machines)
  if (excess !== undefined) problems.push(tooManyMachines(source, pathOf(excess)))
  // If there are too many machines, expand none: the file may come from an untrusted pull request.
  const machines = (excess === undefined ? input.machines : []).flatMap((entry, i) => {
    const path = pathOf(i)
    const expanded = expandMachine(entry, path, source, problems)
    for (const machine of expanded) paths.set(machine, path)
    return expanded
  })
  const ordered = [
    ...machines.filter(({ role }) => role === 'control-plane'),
    ...machines.filter(({ role }) => role === 'worker'),
  ]
  const distribution: DistributionSpec = distributions[input.kubernetes.distribution].spec
  const kubernetes = distribution.resolve(withImpliedFirewall(input))
  const resolved: spec.BuiltSpec = {
    name: metadata.name,
    repository: context.repository,
    lifecycle: input.lifecycle,
    kubernetes,
    endpoint: resolveEndpoint(input.endpoint, ordered),
    network: {
      ...input.network,
      cni: {
        ...resolveCni(input.network.cni, kubernetes.version),
        ...(input.network.cni.values && { values: input.network.cni.values }),
      },
    },
    providers: Object.fromEntries(
      Object.entries(input.providers).map(([name, provider]) => [name, resolveProvider(provider)]),
    ),
    machines: ordered,
    gitops: resolveGitops(input.gitops, metadata.name, context, kubernetes.version, source),
    components: input.components,
    ...(input.charts && { charts: input.charts }),
    mirrors: input.mirrors,
    ...(input.egress && { egress: input.egress }),
    upgrades: {
      parallel: input.upgrades?.parallel ?? 1,
      drainTimeoutSeconds: durationSeconds(input.upgrades?.drainTimeout ?? DRAIN_TIMEOUT),
      ...resolveUpdates(input.upgrades?.osPackages),
      ...(input.upgrades?.window === undefined ? {} : { window: input.upgrades.window }),
      ...(input.upgrades?.unattended === true && { unattended: true }),
    },
    ...resolveAccess(input.access),
    ...(input.discardVolumes && { discardVolumes: input.discardVolumes }),
    ...(input.storage && { storage: input.storage }),
    ...resolveBackup(input.backup),
    ...(input.backup?.volumes === undefined ? {} : { volumeBackup: input.backup.volumes }),
    ...(input.backup?.postgresql && { postgresqlBackup: input.backup.postgresql }),
    floatingVersions: floatingVersions(input),
  }
  const machinePath = (machine: spec.Machine): Path => paths.get(machine) ?? ['spec', 'machines']
  return {
    draft: {
      spec: resolved,
      document,
      source,
      placeOf: machinePath,
      addressPath: (machine) => [...machinePath(machine), providerOf(machine).spec.addressField],
      complete: problems.length === 0,
      assumed: new Set(),
    },
    problems,
  }
}

/** Converts the document of an imported cluster. */
export function resolveImported(
  { spec: input, metadata: { name } }: ImportedDocument,
  context: SpecContext,
  source: SourceText,
): spec.ImportedSpec {
  const gitops = resolveGitops(input.gitops, name, context, DEFAULT_KUBERNETES, source)
  const { engine, existing, version } = input.gitops.engine === 'none' ? {} : input.gitops
  const isManaged = engine !== undefined && existing === undefined
  return {
    name,
    repository: context.repository,
    lifecycle: input.lifecycle,
    imported: input.imported,
    providers: {},
    machines: [],
    gitops:
      engine === undefined || existing === undefined
        ? gitops
        : {
            ...resolveGitops({ engine: 'none' }, name, context, DEFAULT_KUBERNETES, source),
            repository: gitops.repository,
            ...(gitops.postBuild && { postBuild: gitops.postBuild }),
            existing: {
              engine,
              namespace: existing.namespace,
              name: existing.name,
              source: existing.source ?? existing.name,
              paths: existing.paths,
              ...(existing.recurse === true && { recurse: true }),
              ...(existing.decryptionSecret !== undefined && { decryptionSecret: existing.decryptionSecret }),
            },
          },
    components: input.components,
    ...(input.charts && { charts: input.charts }),
    mirrors: input.mirrors,
    upgrades: { parallel: 1, drainTimeoutSeconds: durationSeconds(DRAIN_TIMEOUT) },
    ...(input.storage && { storage: input.storage }),
    ...(input.backup?.volumes === undefined ? {} : { volumeBackup: input.backup.volumes }),
    ...(input.backup?.postgresql && { postgresqlBackup: input.backup.postgresql }),
    floatingVersions: isManaged ? floatingOf({ engine: version }) : {},
  }
}

/** The index of the entry that brings the total above {@link MAX_MACHINES}. */
function firstEntryOverLimit(entries: ClusterDocument['spec']['machines']): number | undefined {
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
      `this entry brings the cluster to more than ${MAX_MACHINES} machines`,
      'Use smaller ranges, or split the machines across several clusters.',
    ],
  )
}

function floatingVersions({ kubernetes, network, gitops }: ClusterDocument['spec']): spec.FloatingVersions {
  return floatingOf({
    kubernetes: kubernetes.version,
    cni: network.cni.version,
    engine: gitops.engine === 'none' ? undefined : gitops.version,
  })
}

function floatingOf(written: Readonly<Record<string, string | undefined>>): spec.FloatingVersions {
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

function resolveProvider(provider: ProviderDocument): spec.Provider {
  const resolved = Object.values(providers)
    .map(({ spec }): ProviderSpec => spec)
    .find(({ section }) => section?.kind === provider.kind)
    ?.section?.resolve(provider)
  if (resolved === undefined) throw new Error(`the provider kind "${provider.kind}" is not registered`)
  return resolved
}

function resolveUpdates(input: spec.OsUpdatePolicy | 'never' | undefined): Pick<spec.Upgrades, 'osPackages'> {
  return input === undefined || input === 'never' ? {} : { osPackages: input }
}

/** The managed firewall is what enforces `access.sshFrom`. */
function withImpliedFirewall({ kubernetes, access }: ClusterDocument['spec']): ClusterDocument['spec']['kubernetes'] {
  const restrictsSsh = access !== undefined && access.sshFrom.length > 0
  return restrictsSsh ? { ...kubernetes, firewall: kubernetes.firewall ?? 'managed' } : kubernetes
}

function resolveAccess(input: ClusterDocument['spec']['access']): Pick<spec.BuiltSpec, 'access'> {
  if (input === undefined) return {}
  const { sshFrom, oidc, admins } = input
  const openPorts = input.openPorts.map(({ port, endPort = port, protocol, from }) => ({
    port,
    endPort,
    protocol,
    from: [...new Set(from)].sort(),
  }))
  if (sshFrom.length + admins.length + openPorts.length === 0 && oidc === undefined) return {}
  return {
    access: {
      sshFrom: [...new Set(sshFrom)].sort(),
      admins: [...new Set(admins)].sort(),
      ...(openPorts.length === 0 ? {} : { openPorts }),
      ...(oidc && { oidc }),
    },
  }
}

function resolveBackup(input: ClusterDocument['spec']['backup']): Pick<spec.BuiltSpec, 'backup'> {
  if (input?.etcd === undefined) return {}
  const { schedule, keep, recipients, s3 } = input.etcd
  return { backup: { etcd: { schedule, keep, recipients, ...(s3 === undefined ? {} : { s3 }) } } }
}

function resolveCni(input: ClusterDocument['spec']['network']['cni'], kubernetes: string): spec.Cni {
  const version = addonVersion(input.kind, input.version, kubernetes)
  switch (input.kind) {
    case 'cilium': {
      const { loadBalancer } = input
      return {
        kind: 'cilium',
        version,
        encryption: input.encryption,
        routing: input.routing,
        ...(loadBalancer === undefined
          ? {}
          : {
              loadBalancer: {
                announce: loadBalancer.announce,
                interfaces: loadBalancer.interfaces,
                addresses: loadBalancer.addresses.map(parseRange).filter((range) => range !== undefined),
              },
            }),
        gatewayApi: input.gatewayApi,
        ingress: input.ingress,
        hubble: {
          relay: input.hubble.relay ?? input.hubble.ui,
          ui: input.hubble.ui,
          ...(input.hubble.metrics.length > 0 && { metrics: input.hubble.metrics }),
        },
        ...(input.mtu === undefined ? {} : { mtu: input.mtu }),
      }
    }
    case 'flannel':
      return {
        kind: 'flannel',
        version,
        backend: input.backend,
        ...(input.interface === undefined ? {} : { interface: input.interface }),
      }
    case 'calico':
      return {
        kind: 'calico',
        version,
        encapsulation: input.encapsulation,
        networkPolicy: input.networkPolicy,
        ...(input.mtu === undefined ? {} : { mtu: input.mtu }),
      }
    default:
      return input satisfies never
  }
}

function resolveEndpoint(input: ClusterDocument['spec']['endpoint'], machines: readonly spec.Machine[]): spec.Endpoint {
  const controlPlanes = machines.filter(({ role }) => role === 'control-plane')
  const first = controlPlanes[0]?.address ?? ''
  if (input === undefined)
    return {
      host: first,
      port: 6443,
      keptBy: 'control-plane',
      certSANs: [],
      ...(controlPlanes[0]?.hostName === undefined ? {} : { followsMachine: controlPlanes[0].name }),
    }
  const isDirect = controlPlanes.length <= 1 && (input.address === first || parseAddress(input.address) === undefined)
  return {
    host: input.address,
    port: input.port,
    keptBy: input.managedBy ?? input.keptBy ?? (isDirect ? 'control-plane' : 'kube-vip'),
    certSANs: input.certSANs,
  }
}

function resolveGitops(
  input: ClusterDocument['spec']['gitops'],
  name: string,
  context: SpecContext,
  kubernetes: string,
  source: SourceText,
): spec.Gitops {
  const apps = `clusters/${name}/apps`
  if (input.engine === 'none')
    return {
      engine: 'none',
      version: '',
      repository: context.repository,
      apps,
      interval: '1m',
      secrets: { sops: false },
    }
  const { repository } = input
  const interval = valueAt(source.value, 'spec', 'gitops', 'interval') === undefined ? undefined : input.interval
  const argocd = input.engine === 'argocd' ? { project: input.project, domain: input.domain, interval } : {}
  return {
    engine: input.engine,
    version: addonVersion(input.engine, input.version, kubernetes),
    repository:
      repository === undefined
        ? context.repository
        : { sshUrl: repository.url, branch: repository.branch, knownHosts: repository.knownHosts },
    // Omit the default, so that plan digests from before this field existed stay the same.
    ...(input.keyType === DEFAULT_KEY_TYPE ? {} : { keyType: input.keyType }),
    apps: input.apps ?? apps,
    interval: input.interval,
    secrets: input.secrets,
    ...(input.values && { values: input.values }),
    ...(input.engine === 'flux' && input.postBuild && { postBuild: input.postBuild }),
    ...(input.engine === 'flux' &&
      input.cancelHealthChecks !== undefined && { cancelHealthChecks: input.cancelHealthChecks }),
    ...(Object.values(argocd).some((value) => value !== undefined) && { argocd }),
  }
}
