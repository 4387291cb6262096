import { byCodeUnit } from '../../../src/core/base/order.ts'
import { oidcFlags } from '../../../src/core/settings/access.ts'
import { gatesFlag } from '../../../src/core/catalog/feature-gates.ts'
import { READ_ONLY_PORT } from '../../../src/core/catalog/kubelet.ts'
import type { K3sMembership } from '../../../src/core/model/blueprint.ts'
import { withSundayAsZero } from '../../../src/core/base/cron.ts'
import { K3S_BACKENDS } from '../../../src/core/distributions/k3s/flannel.ts'
import { gatewayApiOwner } from '../../../src/core/distributions/k3s/gateway-api.ts'
import { manifest, yamlDocument } from '../../../src/core/gitops/manifest.ts'
import { mirrored } from '../../../src/core/settings/mirror.ts'
import { mirrorApiPath, mirrorApiUrl } from '../../../src/core/settings/registry-mirror.ts'
import type { BuiltSpec, FeatureGates, K3s, Machine } from '../../../src/core/spec/cluster-spec.ts'
import type { HostDownload, HostFile, HostRecipe } from '../../../src/core/model/steps/host.ts'
import type { K3sConfig } from '../../../src/core/model/steps/k3s.ts'
import { joinedTailnet } from '../../../src/core/distributions/k3s/tailnet.ts'
import { cloudInitFiles, hostNameFiles } from '../common/cloud-init.ts'
import { guestAgentPackages } from '../common/guest-agent.ts'
import type { HostFixes } from '../host-fixes.ts'
import { hostFirewall } from '../common/firewall.ts'
import { AUTOMATIC_UPDATES, maskedUnits, systemSettings } from '../common/system.ts'
import { k3sFirewall } from './firewall.ts'
import { findsFlannelInterface, flannelInterfaceScript } from './flannel-interface.ts'
import { k3sUnit, tailnetDropIn } from './unit.ts'
import { modules, SYSCTLS } from '../common/kernel.ts'
import { kubeVipFiles } from './kube-vip.ts'
import { kubeletConfiguration, shutdownSettings } from '../common/kubelet-configuration.ts'
import { osPackages } from '../common/packages.ts'
import { podDnsFiles, podResolvConf } from '../common/pod-dns.ts'
import { reservationFlags, reservationOf } from '../common/reserved.ts'
import { taintsOf } from '../../../src/core/derived/scheduling.ts'

const RELEASES = 'https://github.com/k3s-io/k3s/releases/download/'
const CONFIG_DIRECTORY = '/etc/rancher/k3s'
/** For the kubelet settings that have no flag. K3s copies it into the kubelet's drop-in directory at every start. */
const KUBELET_FILE = '/etc/slipway/kubelet.yaml'
/** The K3s supervisor shares this port with the API. */
const API_PORT = 6443
/** The K3s default. More would fill the servers' disks; the runner keeps as many backups as the spec asks for. */
const MAX_LOCAL_SNAPSHOTS = 5
/** The first line of `config.yaml`, by which host preparation recognizes a file that Slipway wrote. */
const HEADING = 'Slipway'

/**
 * The host recipe for K3s: the binary, its unit and its settings. Cluster membership comes with the init or join step
 * ({@link k3sMembership}), so changing it restarts nothing.
 */
export function k3sRecipe(
  spec: BuiltSpec,
  kubernetes: K3s,
  machine: Machine,
  fixes: HostFixes,
  peers: readonly string[] = [],
): HostRecipe {
  const server = machine.role === 'control-plane'
  const reserved = reservationOf(kubernetes.kubelet, machine)
  return {
    hostname: machine.name,
    repositories: [],
    packages: osPackages(
      'ca-certificates',
      'chrony',
      // Downloads K3s.
      'curl',
      'iptables',
      ...(kubernetes.firewall === 'managed' ? ['nftables'] : []),
      // K3s cannot copy its SQLite database while it runs.
      ...(server && kubernetes.datastore === 'sqlite' && spec.backup !== undefined ? ['sqlite3'] : []),
      ...kubernetes.packages,
      ...guestAgentPackages(machine, fixes),
    ),
    downloads: downloads(spec, kubernetes, server),
    modules: modules(spec),
    sysctls: SYSCTLS,
    files: files(spec, kubernetes, machine, fixes),
    services: [{ unit: 'chrony.service', state: 'enabled' }, ...maskedUnits(machine, AUTOMATIC_UPDATES)],
    runtime: {
      kind: 'k3s',
      role: server ? 'server' : 'agent',
      version: kubernetes.version,
      datastore: kubernetes.datastore,
    },
    firewall: hostFirewall(spec, machine, peers, k3sFirewall(spec, kubernetes, machine)),
    ...(reserved === undefined ? {} : { reserved }),
    // The kubelet in K3s tolerates swap by default.
    ...systemSettings(machine),
    timeSync: true,
  }
}

/**
 * The settings that a machine needs to create or join the cluster. The kubelet registers taints only once; later
 * changes go through the API, like labels. The planner adds `server`, which may be an endpoint that is being replaced.
 */
export function k3sMembership(spec: BuiltSpec, kubernetes: K3s): Readonly<Record<string, K3sMembership>> {
  const first = spec.machines.find(({ role }) => role === 'control-plane')
  return Object.fromEntries(
    spec.machines.map((machine) => {
      const registered = taintsOf(spec, machine)
      const taints: K3sConfig =
        registered.length === 0
          ? {}
          : { 'node-taint': registered.map(({ key, value, effect }) => `${key}=${value ?? ''}:${effect}`) }
      return [
        machine.name,
        {
          ...(machine === first
            ? { init: { ...(kubernetes.datastore === 'etcd' ? { 'cluster-init': true } : {}), ...taints } }
            : {}),
          join: taints,
        },
      ]
    }),
  )
}

/**
 * The K3s binary, verified against the release's checksums. A site that mirrors K3s releases probably cannot reach a
 * registry, so it also gets the air-gap images from the mirror.
 * @see https://docs.k3s.io/installation/airgap
 */
function downloads({ mirrors }: BuiltSpec, { version }: K3s, server: boolean): readonly HostDownload[] {
  const upstream = `${RELEASES}v${version.replace('+', '%2B')}`
  const release = mirrored(upstream, mirrors.binaries)
  const sums = `${release}/sha256sum-$arch.txt`
  const binary: HostDownload = {
    path: '/usr/local/bin/k3s',
    mode: '0755',
    url: `${release}/k3s$suffix`,
    sums,
    restarts: [unitOf(server)],
  }
  if (release === upstream) return [binary]
  return [
    // The images come first, so they are present when the new binary starts.
    {
      path: '/var/lib/rancher/k3s/agent/images/k3s-airgap-images.tar.zst',
      mode: '0644',
      url: `${release}/k3s-airgap-images-$arch.tar.zst`,
      sums,
      restarts: [],
    },
    binary,
  ]
}

function files(spec: BuiltSpec, kubernetes: K3s, machine: Machine, fixes: HostFixes): readonly HostFile[] {
  const server = machine.role === 'control-plane'
  const unit = unitOf(server)
  const { tailnet, embeddedRegistry } = kubernetes
  const registries = registriesOf(spec, embeddedRegistry, fixes)
  const findsInterface = findsFlannelInterface(spec, kubernetes, machine, fixes)
  const shutdown = kubeletConfiguration(shutdownSettings(kubeletGates(kubernetes)))
  return [
    // Before `config.yaml`, because K3s does not start without a file that it names.
    ...(fixes.has('node-shutdown') ? [{ path: KUBELET_FILE, mode: '0644', content: shutdown, restarts: [unit] }] : []),
    {
      path: `${CONFIG_DIRECTORY}/config.yaml`,
      mode: '0600',
      content: manifest([k3sConfig(spec, kubernetes, machine, fixes)], HEADING),
      restarts: [unit],
    },
    ...(registries === undefined
      ? []
      : [{ path: `${CONFIG_DIRECTORY}/registries.yaml`, mode: '0600', content: registries, restarts: [unit] }]),
    ...(server ? kubeVipFiles(spec, unit, fixes) : []),
    ...(tailnet === undefined
      ? []
      : [
          {
            path: `/etc/systemd/system/${unit}.d/tailnet.conf`,
            mode: '0644',
            content: tailnetDropIn(
              joinedTailnet(spec, machine) === undefined ? machine.address : undefined,
              tailnet.interface,
            ),
            restarts: [unit],
          },
        ]),
    {
      path: `/etc/systemd/system/${unit}`,
      mode: '0644',
      content: k3sUnit(server ? 'server' : 'agent', fixes, findsInterface),
      restarts: [unit],
    },
    ...(findsInterface ? [flannelInterfaceScript(machine, unit)] : []),
    ...podDnsFiles(podResolvConf(spec, machine, fixes), unit),
    ...cloudInitFiles(machine),
    ...hostNameFiles(machine, fixes),
  ]
}

/**
 * A machine's `config.yaml`, without the settings for joining. Values that must match on all servers derive only from
 * cluster-wide fields.
 * @see https://docs.k3s.io/cli/server and https://docs.k3s.io/cli/agent
 */
function k3sConfig(spec: BuiltSpec, kubernetes: K3s, machine: Machine, fixes: HostFixes): K3sConfig {
  const { tailnet } = kubernetes
  const { cni } = spec.network
  const iface = tailnet?.interface ?? (cni.kind === 'flannel' ? cni.interface : undefined)
  const resolvConf = podResolvConf(spec, machine, fixes)
  return {
    'node-name': machine.name,
    // Otherwise a machine with two networks picks an address itself. A tailnet address is written once it is assigned.
    ...(joinedTailnet(spec, machine) === undefined ? { 'node-ip': [machine.address] } : {}),
    'token-file': `${CONFIG_DIRECTORY}/token`,
    ...(cni.kind === 'flannel' && iface !== undefined ? { 'flannel-iface': iface } : {}),
    ...(resolvConf === undefined ? {} : { 'resolv-conf': resolvConf }),
    ...kubeletArguments(kubernetes, machine, fixes),
    ...componentArguments(spec, kubernetes, machine),
    ...(machine.role === 'control-plane' ? serverConfig(spec, kubernetes, machine, fixes) : {}),
  }
}

function serverConfig(spec: BuiltSpec, kubernetes: K3s, machine: Machine, fixes: HostFixes): K3sConfig {
  const { cni, pods, services, dnsDomain } = spec.network
  const disable = disabledComponents(spec, kubernetes)
  const { tailnet, secretsEncryption, embeddedRegistry } = kubernetes
  const names = [spec.endpoint.host, ...spec.endpoint.certSANs]
  return {
    'https-listen-port': API_PORT,
    ...(tailnet === undefined || joinedTailnet(spec, machine) !== undefined
      ? {}
      : { 'advertise-address': machine.address }),
    'tls-san': [...new Set(names)],
    'write-kubeconfig-mode': '0600',
    'secrets-encryption': secretsEncryption,
    'cluster-cidr': [pods],
    'service-cidr': [services],
    'cluster-domain': dnsDomain,
    'flannel-backend': cni.kind === 'flannel' ? K3S_BACKENDS[cni.backend] : 'none',
    ...(cni.kind === 'flannel' ? {} : { 'disable-network-policy': true }),
    ...(cni.kind === 'cilium' ? { 'disable-kube-proxy': true } : {}),
    ...(disable.length === 0 ? {} : { disable: [...disable].sort() }),
    ...(embeddedRegistry ? { 'embedded-registry': true } : {}),
    ...localSnapshots(spec, kubernetes, fixes),
  }
}

/**
 * Snapshots that K3s stores on each server, readable by root. They complement the runner's encrypted backups and
 * survive the loss of the runner.
 */
function localSnapshots({ backup }: BuiltSpec, { datastore }: K3s, fixes: HostFixes): K3sConfig {
  if (backup === undefined || datastore !== 'etcd') return {}
  const { schedule } = backup.etcd
  return {
    // K3s's cron takes the days 0 to 6. It drops the error for a 7, and then takes no snapshots.
    'etcd-snapshot-schedule-cron': fixes.has('snapshot-sunday') ? withSundayAsZero(schedule) : schedule,
    'etcd-snapshot-retention': Math.min(backup.etcd.keep, MAX_LOCAL_SNAPSHOTS),
  }
}

function gateArguments(gates: FeatureGates | undefined): readonly string[] {
  return gatesFlag(gates) === '' ? [] : [`feature-gates=${gatesFlag(gates)}`]
}

/** The flags of the embedded components other than the kubelet. */
function componentArguments(spec: BuiltSpec, { featureGates, nodePrefix }: K3s, machine: Machine): K3sConfig {
  const server = {
    'kube-apiserver-arg': [...gateArguments(featureGates?.apiServer), ...oidcFlags(spec)],
    'kube-controller-manager-arg': [
      ...gateArguments(featureGates?.controllerManager),
      ...(nodePrefix === undefined ? [] : [`node-cidr-mask-size=${nodePrefix}`]),
    ],
    'kube-scheduler-arg': gateArguments(featureGates?.scheduler),
  }
  const all = {
    ...(machine.role === 'control-plane' ? server : {}),
    ...(spec.network.cni.kind === 'cilium' ? {} : { 'kube-proxy-arg': gateArguments(featureGates?.kubeProxy) }),
  }
  return Object.fromEntries(Object.entries(all).filter(([, list]) => list.length > 0))
}

function kubeletGates({ kubelet, featureGates }: K3s): FeatureGates | undefined {
  return featureGates?.kubelet ?? kubelet.featureGates
}

function kubeletArguments(kubernetes: K3s, machine: Machine, fixes: HostFixes): K3sConfig {
  const { kubelet } = kubernetes
  const list = [
    ...(kubelet.maxPods === undefined ? [] : [`max-pods=${kubelet.maxPods}`]),
    ...gateArguments(kubeletGates(kubernetes)),
    ...(kubelet.readOnlyPort === true ? [`read-only-port=${READ_ONLY_PORT}`] : []),
    ...reservationFlags(reservationOf(kubelet, machine)),
    ...(fixes.has('node-shutdown') ? [`config=${KUBELET_FILE}`] : []),
  ]
  return list.length === 0 ? {} : { 'kubelet-arg': list }
}

/** With the embedded registry, images of any registry may come from another node. */
function registriesOf({ mirrors, egress }: BuiltSpec, embedded: boolean, fixes: HostFixes): string | undefined {
  const entries = Object.entries(mirrors.containerImages)
    .sort(([a], [b]) => byCodeUnit(a, b))
    .map(
      ([host, endpoint]) =>
        [host, { endpoint: [fixes.has('mirror-path') ? mirrorEndpoint(endpoint) : endpoint] }] as const,
    )
  // The runner adds the logins to this file.
  const hasLogins = (egress?.registryLogins ?? []).length > 0
  if (entries.length === 0 && !embedded && !hasLogins) return undefined
  return yamlDocument({ mirrors: Object.fromEntries([...entries, ...(embedded ? [['*', {}] as const] : [])]) })
}

/** K3s takes any path as the API root. An endpoint that is one already stays as written, so its recipe is unchanged. */
function mirrorEndpoint(mirror: string): string {
  const path = new URL(mirror).pathname.replace(/\/$/, '')
  return path === '' || path === mirrorApiPath(mirror) ? mirror : mirrorApiUrl(mirror)
}

/** Cilium's Gateway API brings the CRDs in the version that it needs, so K3s must not install them too. */
function disabledComponents({ network: { cni } }: BuiltSpec, { disable, version }: K3s): readonly string[] {
  const owner = gatewayApiOwner(version)
  return cni.kind === 'cilium' && cni.gatewayApi && owner === 'gateway-api-crd' ? [...disable, owner] : disable
}

function unitOf(server: boolean): string {
  return server ? 'k3s.service' : 'k3s-agent.service'
}
