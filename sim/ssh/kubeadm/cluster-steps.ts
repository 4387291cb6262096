import { parse, stringify } from 'yaml'
import type { NodeInfo } from '../../kube/cluster.ts'
import { hex } from '../../random.ts'
import type { SimHost } from '../host.ts'
import { claimVirtualIp, startNodeNetwork } from '../node-network.ts'
import type { CommandResult } from '../script.ts'
import type { Call } from '../program.ts'
import { err, out, parseFlags } from '../program.ts'
import { containerdVersion, upstreamVersion } from '../programs/container.ts'
import type { Document, KubeadmConfig } from './config.ts'
import { durationMs, readConfig, recordOf, text } from './config.ts'
import { clientPem, KUBELET_CERTIFICATE } from './kubelet-certificate.ts'
import { minorOf, preflight, SEE_STACK } from './preflight.ts'

/** Duration of `kubeadm init` for a small control plane on an SSD. */
const INIT_MS = 25_000
const JOIN_MS = 8_000
const JOIN_CONTROL_PLANE_MS = 20_000
const RESET_MS = 3_000
const RETRY_MS = 5_000
const DAY_MS = 86_400_000
const DISCOVERY_MS = 300_000
export const DEFAULT_SOCKET = 'unix:///var/run/containerd/containerd.sock'

export const VALUE_FLAGS = [
  '--config',
  '--client-name',
  '--org',
  '--kubernetes-version',
  '--control-plane-endpoint',
  '--apiserver-advertise-address',
  '--pod-network-cidr',
  '--service-cidr',
  '--token',
  '--token-ttl',
  '--discovery-token-ca-cert-hash',
  '--certificate-key',
  '--cri-socket',
  '--node-name',
  '--ignore-preflight-errors',
  '--skip-phases',
  '--apiserver-cert-extra-sans',
  '--v',
  '-v',
  '--ttl',
  '--description',
  '-o',
  '--output',
  '--kubeconfig',
  '--cert-dir',
  '--patches',
  '--image-repository',
  '--usages',
  '--groups',
]

export async function configOf(call: Call, path: string | undefined): Promise<KubeadmConfig | CommandResult> {
  if (path === undefined)
    return {
      init: {},
      cluster: {},
      join: undefined,
      reset: undefined,
      kubelet: undefined,
      proxy: undefined,
      unknown: [],
    }
  const source =
    path === '-'
      ? Buffer.from(call.stdin, 'latin1').toString()
      : call.host.disk.text(call.files.resolvePath(call.cwd, path))
  if (source === undefined)
    return err(`error: couldn't read configuration file: open ${path}: no such file or directory\n${SEE_STACK}`)
  const config = readConfig(source)
  return typeof config === 'string' ? err(`error: ${config}\n${SEE_STACK}`) : config
}

function warned({ unknown }: KubeadmConfig, answer: CommandResult): CommandResult {
  const lines = unknown.map((what) => `W0000 00:00:00.000000       1 strict.go:55] ${what}\n`)
  return { ...answer, stderr: lines.join('') + answer.stderr }
}

const isAnswer = (value: object): value is CommandResult => 'exit' in value

function nodeInfo(host: SimHost, registration: Document, address: string, controlPlane: boolean): NodeInfo {
  const taints = registration['taints']
  const defaults = controlPlane ? [{ key: 'node-role.kubernetes.io/control-plane', effect: 'NoSchedule' }] : []
  const extra = Array.isArray(registration['kubeletExtraArgs']) ? registration['kubeletExtraArgs'].map(recordOf) : []
  const argument = (name: string): string | undefined => text(extra.find((each) => each['name'] === name)?.['value'])
  const labels = Object.fromEntries(
    (argument('node-labels') ?? '')
      .split(',')
      .filter((each) => each !== '')
      .map((each) => each.split('=', 2) as [string, string]),
  )
  return {
    name: text(registration['name']) ?? host.hostname.toLowerCase(),
    address: argument('node-ip') ?? address,
    kubeletVersion: `v${upstreamVersion(host, 'kubelet') ?? '0'}`,
    containerRuntime:
      text(registration['criSocket'])?.includes('crio') === true
        ? `cri-o://${upstreamVersion(host, 'cri-o')}`
        : `containerd://${containerdVersion(host)}`,
    osImage: host.spec.os.prettyName,
    cores: host.spec.cores,
    memoryMiB: host.spec.memoryMiB,
    taints: Array.isArray(taints)
      ? taints.map(recordOf).map((taint) => ({
          key: String(taint['key']),
          effect: String(taint['effect']),
          ...(text(taint['value']) === undefined ? {} : { value: text(taint['value'])! }),
        }))
      : defaults,
    labels,
  }
}

const staticPod = (name: string, version: string, flags: readonly string[]): string =>
  stringify({
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name, namespace: 'kube-system', labels: { component: name, tier: 'control-plane' } },
    spec: {
      hostNetwork: true,
      priorityClassName: 'system-node-critical',
      containers: [
        {
          name,
          command: [name, ...flags],
          image: name === 'etcd' ? 'registry.k8s.io/etcd:3.6.8-0' : `registry.k8s.io/${name}:${version}`,
        },
      ],
    },
  })

/** The static pods and their sections of the ClusterConfiguration. */
const STATIC_PODS = {
  etcd: 'etcd',
  'kube-apiserver': 'apiServer',
  'kube-controller-manager': 'controllerManager',
  'kube-scheduler': 'scheduler',
} as const

/** Joins and upgrades read the ClusterConfiguration from the cluster. */
async function storedConfiguration(cluster: NonNullable<SimHost['node']>['cluster']): Promise<Document> {
  const { stdout } = await cluster.kubectl(
    ['-n', 'kube-system', 'get', 'configmap', 'kubeadm-config', '-o', 'json'],
    '',
  )
  return recordOf(parse(text(recordOf(recordOf(parse(stdout))['data'])['ClusterConfiguration']) ?? ''))
}

function writeControlPlane(host: SimHost, version: string, configuration: Document): void {
  for (const [name, section] of Object.entries(STATIC_PODS)) {
    const extra = recordOf(configuration[section])['extraArgs']
    const flags = (Array.isArray(extra) ? extra.map(recordOf) : []).map(
      // kubeadm's YAML encoder quotes a flag that is not a plain scalar.
      (argument) =>
        stringify(`--${text(argument['name'])}=${text(argument['value'])}`, {
          singleQuote: true,
          lineWidth: 0,
        }).trimEnd(),
    )
    host.disk.put(`/etc/kubernetes/manifests/${name}.yaml`, staticPod(name, version, flags), 0o600)
  }
  host.disk.dir('/var/lib/etcd', 0o700)
  host.disk.put('/var/lib/etcd/member/snap/db', '', 0o600)
}

function writeKubelet(host: SimHost, config: Document | undefined, socket: string, address: string): void {
  const standard = {
    apiVersion: 'kubelet.config.k8s.io/v1beta1',
    kind: 'KubeletConfiguration',
    cgroupDriver: 'systemd',
    clusterDNS: ['10.96.0.10'],
    clusterDomain: 'cluster.local',
    containerRuntimeEndpoint: socket,
    staticPodPath: '/etc/kubernetes/manifests',
  }
  host.disk.put('/var/lib/kubelet/config.yaml', stringify({ ...standard, ...config }))
  host.disk.put(
    '/var/lib/kubelet/instance-config.yaml',
    stringify({ apiVersion: standard.apiVersion, kind: standard.kind, containerRuntimeEndpoint: socket }),
  )
  const pem = clientPem(host.disk.text('/etc/kubernetes/kubelet.conf') ?? '')
  if (pem !== undefined) host.disk.put(KUBELET_CERTIFICATE, pem, 0o600)
  host.disk.put('/var/lib/kubelet/kubeadm-flags.env', `KUBELET_KUBEADM_ARGS="--node-ip=${address}"\n`)
  const at = host.addUnit('kubelet.service', true, '/usr/bin/kubelet')
  at.enabled = true
  host.startUnit(at)
}

function pods(host: SimHost): void {
  const version = `v${upstreamVersion(host, 'kubeadm')}`
  for (const name of imagesOf(version)) host.images.add(name)
}

export const imagesOf = (version: string): string[] => [
  ...['kube-apiserver', 'kube-controller-manager', 'kube-scheduler', 'kube-proxy'].map(
    (name) => `registry.k8s.io/${name}:${version}`,
  ),
  'registry.k8s.io/coredns/coredns:v1.14.2',
  'registry.k8s.io/pause:3.10.2',
  'registry.k8s.io/etcd:3.6.8-0',
]

/** The warning that kubeadm prints if it has no configured version and no internet access. */
export function versionWarning(host: SimHost): string {
  const url = 'https://dl.k8s.io/release/stable-1.txt'
  return `W0000 00:00:00.000000       1 version.go:108] could not fetch a Kubernetes version from the internet: unable to get URL "${url}": Get "${url}": dial tcp: lookup dl.k8s.io on 127.0.0.53:53: server misbehaving\nW0000 00:00:00.000000       1 version.go:109] falling back to the local client version: v${upstreamVersion(host, 'kubeadm')}\n`
}

export async function init(call: Call): Promise<CommandResult> {
  const { values } = parseFlags(call.argv.slice(1), VALUE_FLAGS)
  const config = await configOf(call, values.get('--config')?.[0])
  return isAnswer(config) ? config : warned(config, await initAs(call, config))
}

async function initAs(call: Call, config: KubeadmConfig): Promise<CommandResult> {
  const { host } = call
  const { flags, values, rest } = parseFlags(call.argv.slice(1), VALUE_FLAGS)
  const value = (name: string): string | undefined => values.get(name)?.[0]
  const { init: start, cluster } = config
  const registration = recordOf(start['nodeRegistration'])
  const own = `v${upstreamVersion(host, 'kubeadm')}`
  const asked = text(cluster['kubernetesVersion']) ?? value('--kubernetes-version')
  const version = asked === undefined ? own : asked.startsWith('v') ? asked : `v${asked}`
  const warning = asked === undefined ? versionWarning(host) : ''
  const socket = text(registration['criSocket']) ?? value('--cri-socket') ?? DEFAULT_SOCKET
  const ignored = [
    ...((registration['ignorePreflightErrors'] as string[] | undefined) ?? []),
    ...(value('--ignore-preflight-errors')?.split(',') ?? []),
  ]
  if (rest[0] === 'phase') {
    if (values.has('--kubernetes-version')) return err(`error: unknown flag: --kubernetes-version\n${SEE_STACK}`)
    if (rest.join(' ') === 'phase certs apiserver') return servingCertificate(host, cluster)
    return phase(
      call,
      rest.slice(1),
      value('--certificate-key') ?? text(start['certificateKey']),
      ignored,
      socket,
      warning,
    )
  }
  if (
    host.runtimeSockets().length > 1 &&
    text(registration['criSocket']) === undefined &&
    value('--cri-socket') === undefined
  )
    return err(
      `error: found multiple CRI endpoints on the host. Please define which one do you wish to use by setting the 'criSocket' field in the kubeadm configuration file: ${host.runtimeSockets().join(', ')}\n${SEE_STACK}`,
    )
  let stdout = `[init] Using Kubernetes version: ${version}\n[preflight] Running pre-flight checks\n`
  const refused = preflight(host, { kind: 'init', ignored, socket }, stdout)
  if (refused !== undefined && refused.exit !== 0) return { ...refused, stderr: warning + refused.stderr }
  if (flags.has('--dry-run'))
    return {
      stdout: `${stdout}[preflight] Would pull the required images (like 'kubeadm config images pull')\n`,
      stderr: warning,
      exit: 0,
    }
  const networking = recordOf(cluster['networking'])
  const endpoint = recordOf(start['localAPIEndpoint'])
  const address = text(endpoint['advertiseAddress']) ?? value('--apiserver-advertise-address') ?? host.spec.address
  const given = text(cluster['controlPlaneEndpoint']) ?? value('--control-plane-endpoint') ?? `${address}:6443`
  const controlPlaneEndpoint = /:\d+$/.test(given) ? given : `${given}:6443`
  const tokens = Array.isArray(start['bootstrapTokens'])
    ? start['bootstrapTokens']
        .map(recordOf)
        .map((each) => ({ token: String(each['token']), ttlMs: durationMs(each['ttl'], DAY_MS) }))
    : [
        {
          token: value('--token') ?? `${word(host, 6)}.${word(host, 16)}`,
          ttlMs: durationMs(value('--token-ttl'), DAY_MS),
        },
      ]
  const skipped = [
    ...((start['skipPhases'] as string[] | undefined) ?? []),
    ...(value('--skip-phases')?.split(',') ?? []),
  ]
  const uploadKey = flags.has('--upload-certs')
    ? (text(start['certificateKey']) ?? value('--certificate-key') ?? hex(host.world.random, 64))
    : undefined
  const power = host.powerSignal
  const node = nodeInfo(host, registration, address, true)
  // Only files exist during the first half, as on a real machine that loses power midway.
  host.mutated('kubeadm init')
  pods(host)
  writeControlPlane(host, version, cluster)
  await host.clock.work(INIT_MS / 2)
  if (power.aborted) return err('', 1)
  const made = await host.world.kube.init({
    kubernetesVersion: version,
    node,
    controlPlaneEndpoint,
    podSubnet: text(networking['podSubnet']) ?? value('--pod-network-cidr') ?? '',
    serviceSubnet: text(networking['serviceSubnet']) ?? value('--service-cidr') ?? '10.96.0.0/12',
    certSANs: [
      ...((recordOf(cluster['apiServer'])['certSANs'] as string[] | undefined) ?? []),
      ...(value('--apiserver-cert-extra-sans')?.split(',') ?? []),
    ],
    bootstrapTokens: tokens,
    skipKubeProxy: skipped.includes('addon/kube-proxy') || recordOf(cluster['proxy'])['disabled'] === true,
    clusterConfiguration: {
      apiVersion: 'kubeadm.k8s.io/v1beta4',
      kind: 'ClusterConfiguration',
      ...cluster,
      kubernetesVersion: version,
      controlPlaneEndpoint,
    },
    ...(config.kubelet === undefined ? {} : { kubelet: config.kubelet }),
    ...(config.proxy === undefined ? {} : { proxy: config.proxy }),
    ...(uploadKey === undefined ? {} : { uploadCertsKey: uploadKey }),
    pki: presentPki(host),
  })
  for (const [path, pem] of made.pki) host.disk.put(pkiPath(path), pem, path.endsWith('.key') ? 0o600 : 0o644)
  const server = `https://${controlPlaneEndpoint}`
  for (const [name, user] of KUBECONFIGS)
    host.disk.put(`/etc/kubernetes/${name}.conf`, made.kubeconfig(user, server), 0o600)
  host.disk.put('/etc/kubernetes/kubelet.conf', made.kubeconfig(`node:${node.name}`, server), 0o600)
  host.node = {
    cluster: made,
    nodeName: node.name,
    controlPlane: true,
    kubeletVersion: node.kubeletVersion,
    certificatesSince: host.clock.now(),
    staticPods: true,
  }
  writeKubelet(host, config.kubelet, socket, node.address)
  startNodeNetwork(host)
  claimVirtualIp(host, '/etc/kubernetes/manifests')
  await host.clock.work(INIT_MS / 2)
  stdout +=
    '[certs] Using certificateDir folder "/etc/kubernetes/pki"\n[kubeconfig] Using kubeconfig folder "/etc/kubernetes"\n[control-plane] Using manifest folder "/etc/kubernetes/manifests"\n[kubelet-start] Starting the kubelet\n[api-client] The API server is healthy\n' +
    (uploadKey === undefined
      ? '[upload-certs] Skipping phase. Please see --upload-certs\n'
      : `[upload-certs] Storing the certificates in Secret "kubeadm-certs" in the "kube-system" Namespace\n[upload-certs] Using certificate key:\n${uploadKey}\n`) +
    `[addons] Applied essential addon: CoreDNS\n\nYour Kubernetes control-plane has initialized successfully!\n\nThen you can join any number of worker nodes by running the following on each as root:\n\nkubeadm join ${controlPlaneEndpoint} --token ${tokens[0]?.token ?? ''} \\\n\t--discovery-token-ca-cert-hash ${made.caCertHash} \n`
  return { stdout, stderr: warning + (refused?.stderr ?? ''), exit: 0 }
}

/** `kubeadm certs renew all`: renews this control plane's certificates and kubeconfigs, but not its CAs. */
export async function renewFiles(host: SimHost): Promise<void> {
  const { node } = host
  if (node === undefined) return
  for (const [path, pem] of await node.cluster.renew(node.nodeName))
    if (!/\/(front-proxy-)?ca\.|\/sa\./.test(path)) host.disk.put(path, pem, path.endsWith('.key') ? 0o600 : 0o644)
  for (const [name, user] of KUBECONFIGS) {
    const path = `/etc/kubernetes/${name}.conf`
    const server = /server: *(\S+)/.exec(host.disk.text(path) ?? '')?.[1]
    if (server !== undefined) host.disk.put(path, node.cluster.kubeconfig(user, server), 0o600)
  }
}

const KUBECONFIGS = [
  ['admin', 'admin'],
  ['super-admin', 'super-admin'],
  ['controller-manager', 'admin'],
  ['scheduler', 'admin'],
] as const

/** Existing CAs and service account keys, which kubeadm reuses. */
function presentPki(host: SimHost): ReadonlyMap<string, string> {
  const names = ['ca', 'etcd/ca', 'front-proxy-ca'].flatMap((name) => [`${name}.crt`, `${name}.key`])
  return new Map(
    [...names, 'sa.key', 'sa.pub'].flatMap((name): readonly (readonly [string, string])[] => {
      const text = host.disk.text(pkiPath(name))
      return text === undefined ? [] : [[pkiPath(name), text]]
    }),
  )
}

const pkiPath = (path: string): string => (path.startsWith('/') ? path : `/etc/kubernetes/pki/${path}`)

function word(host: SimHost, length: number): string {
  return hex(host.world.random, length)
}

/** `kubeadm init phase certs apiserver`. @see runCertPhase in cmd/kubeadm/app/cmd/phases/init/certs.go */
async function servingCertificate(host: SimHost, configuration: Document): Promise<CommandResult> {
  const directory = text(configuration['certificatesDir']) ?? '/etc/kubernetes/pki'
  if (host.disk.find(`${directory}/apiserver.crt`) !== undefined)
    return out('[certs] Using existing apiserver certificate and key on disk\n')
  if (host.node === undefined || ['crt', 'key'].some((part) => host.disk.text(`${directory}/ca.${part}`) === undefined))
    return err(`error: error execution phase certs/apiserver: couldn't load CA certificate ca\n${SEE_STACK}`)
  const names = (recordOf(configuration['apiServer'])['certSANs'] as string[] | undefined) ?? []
  writeServing(host, directory, await host.node.cluster.issueServing(host.node.nodeName, names))
  host.mutated('kubeadm init phase certs apiserver')
  return out('[certs] Generating "apiserver" certificate and key\n')
}

function writeServing(host: SimHost, directory: string, leaf: { readonly pem: string; readonly keyPem: string }): void {
  host.disk.put(`${directory}/apiserver.crt`, leaf.pem, 0o644)
  host.disk.put(`${directory}/apiserver.key`, leaf.keyPem, 0o600)
}

function phase(
  call: Call,
  words: readonly string[],
  key: string | undefined,
  ignored: readonly string[],
  socket: string,
  warning: string,
): CommandResult {
  const { host } = call
  const [name] = words
  if (name === 'preflight') {
    const head = '[preflight] Running pre-flight checks\n'
    const refused = preflight(host, { kind: 'init', ignored, socket }, head)
    if (refused !== undefined && refused.exit !== 0) return { ...refused, stderr: warning + refused.stderr }
    pods(host)
    return {
      stdout: `${head}[preflight] Pulling images required for setting up a Kubernetes cluster\n[preflight] This might take a minute or two, depending on the speed of your internet connection\n[preflight] You can also perform this action beforehand using 'kubeadm config images pull'\n`,
      stderr: warning + (refused?.stderr ?? ''),
      exit: 0,
    }
  }
  if (name === 'upload-certs') {
    if (host.node?.controlPlane !== true)
      return err(
        `${warning}error: error execution phase upload-certs: failed to load admin kubeconfig: open /etc/kubernetes/admin.conf: no such file or directory\n${SEE_STACK}`,
      )
    const used = key ?? hex(host.world.random, 64)
    host.node.cluster.uploadCerts(used)
    host.mutated('kubeadm init phase upload-certs')
    return {
      stdout: `[upload-certs] Storing the certificates in Secret "kubeadm-certs" in the "kube-system" Namespace\n[upload-certs] Using certificate key:\n${used}\n`,
      stderr: warning,
      exit: 0,
    }
  }
  return err(`error: the simulator has no init phase "${words.join(' ')}"\n${SEE_STACK}`)
}

export async function join(call: Call): Promise<CommandResult> {
  const { values } = parseFlags(call.argv.slice(1), VALUE_FLAGS)
  const config = await configOf(call, values.get('--config')?.[0])
  return isAnswer(config) ? config : warned(config, await joinAs(call, config))
}

async function joinAs(call: Call, config: KubeadmConfig): Promise<CommandResult> {
  const { host } = call
  const { flags, values, rest } = parseFlags(call.argv.slice(1), VALUE_FLAGS)
  const value = (name: string): string | undefined => values.get(name)?.[0]
  const document = config.join ?? {}
  const registration = recordOf(document['nodeRegistration'])
  const discovery = recordOf(recordOf(document['discovery'])['bootstrapToken'])
  const controlPlane = document['controlPlane'] !== undefined || flags.has('--control-plane')
  const plane = recordOf(document['controlPlane'])
  const socket = text(registration['criSocket']) ?? value('--cri-socket') ?? DEFAULT_SOCKET
  const ignored = [
    ...((registration['ignorePreflightErrors'] as string[] | undefined) ?? []),
    ...(value('--ignore-preflight-errors')?.split(',') ?? []),
  ]
  const endpoint = text(discovery['apiServerEndpoint']) ?? rest[0] ?? ''
  const token =
    text(discovery['token']) ?? value('--token') ?? text(recordOf(document['discovery'])['tlsBootstrapToken']) ?? ''
  const hashes =
    (discovery['caCertHashes'] as string[] | undefined) ?? values.get('--discovery-token-ca-cert-hash') ?? []
  let stdout = '[preflight] Running pre-flight checks\n'
  const refused = preflight(host, { kind: controlPlane ? 'join-control-plane' : 'join', ignored, socket }, stdout)
  if (refused !== undefined && refused.exit !== 0) return refused
  const address =
    text(recordOf(plane['localAPIEndpoint'])['advertiseAddress']) ??
    value('--apiserver-advertise-address') ??
    host.spec.address
  const node = {
    ...nodeInfo(
      host,
      value('--node-name') === undefined ? registration : { ...registration, name: value('--node-name') },
      address,
      controlPlane,
    ),
  }
  const key = text(plane['certificateKey']) ?? value('--certificate-key')
  // An unknown token and an unreachable endpoint look the same: kubeadm retries silently.
  const limitMs = durationMs(recordOf(document['timeouts'])['discovery'], DISCOVERY_MS)
  const power = host.powerSignal
  for (let waitedMs = 0; ; waitedMs += RETRY_MS) {
    if (call.signal?.aborted === true || power.aborted) return err('', 1, stdout)
    const cluster = host.world.kube.clusterAt(endpoint)
    const joined = await cluster?.join({
      token,
      caCertHashes: hashes,
      node,
      ...(controlPlane ? { controlPlane: key === undefined ? {} : { certificateKey: key } } : {}),
    })
    if (cluster !== undefined && joined?.ok === true) {
      host.mutated('kubeadm join')
      pods(host)
      await host.clock.work(controlPlane ? JOIN_CONTROL_PLANE_MS : JOIN_MS)
      if (power.aborted) return err('', 1, stdout)
      // Discovery only finds `cluster-info`, and the kubelet's server comes from there.
      const { stdout: info } = await cluster.kubectl(
        ['-n', 'kube-public', 'get', 'cm', 'cluster-info', '-o', 'json'],
        '',
      )
      const server = /server: (https:[^\s\\"]+)/.exec(info)?.[1] ?? `https://${endpoint}`
      host.disk.put('/etc/kubernetes/kubelet.conf', cluster.kubeconfig(`node:${node.name}`, server), 0o600)
      for (const [path, pem] of cluster.pki)
        if (controlPlane || (/(^|\/)ca\.crt$/.test(path) && !path.includes('etcd')))
          host.disk.put(pkiPath(path), pem, path.endsWith('.key') ? 0o600 : 0o644)
      if (controlPlane) {
        writeServing(host, '/etc/kubernetes/pki', cluster.serving(node.name)!)
        writeControlPlane(host, node.kubeletVersion, await storedConfiguration(cluster))
        host.disk.put('/etc/kubernetes/admin.conf', cluster.kubeconfig('admin', server), 0o600)
      }
      host.node = {
        cluster,
        nodeName: node.name,
        controlPlane,
        kubeletVersion: node.kubeletVersion,
        certificatesSince: host.clock.now(),
        staticPods: controlPlane,
      }
      writeKubelet(host, undefined, socket, node.address)
      startNodeNetwork(host)
      stdout += `[preflight] Reading configuration from the "kubeadm-config" ConfigMap in namespace "kube-system"...\n[kubelet-start] Writing kubelet configuration to file "/var/lib/kubelet/config.yaml"\n[kubelet-start] Starting the kubelet\n[kubelet-start] Waiting for the kubelet to perform the TLS Bootstrap\n\nThis node has joined the cluster${controlPlane ? ' and a new control plane instance was created' : ''}:\n* Certificate signing request was sent to apiserver and a response was received.\n* The Kubelet was informed of the new secure connection details.\n\nRun 'kubectl get nodes' on the control-plane to see this node join the cluster.\n\n`
      return { stdout, stderr: refused?.stderr ?? '', exit: 0 }
    }
    if (joined?.ok === false && joined.refused !== 'unknown-token') {
      const words = {
        'wrong-ca-hash': `error: error execution phase preflight: couldn't validate the identity of the API Server: cluster CA found in cluster-info ConfigMap is invalid: none of the public keys "${cluster?.caCertHash}" are pinned\n`,
        'no-certificate-key': `error: error execution phase control-plane-prepare/download-certs: error downloading certs: error downloading the secret: Secret "kubeadm-certs" was not found in the "kube-system" Namespace. This Secret might have expired. Please, run \`kubeadm init phase upload-certs --upload-certs\` on a control plane to generate a new one\n`,
        'node-ready': `error: error execution phase kubelet-start: a Node with name "${node.name}" and status "Ready" already exists in the cluster. You must delete the existing Node or change the name of this new joining Node\n`,
        'etcd-learner-busy':
          'error: error execution phase control-plane-join/etcd: error creating local etcd static pod manifest file: etcdserver: too many learner members in cluster\n',
      } as const
      return err(`${words[joined.refused]}${SEE_STACK}`, 1, stdout)
    }
    if (waitedMs >= limitMs)
      return err(
        `error: error execution phase preflight: couldn't validate the identity of the API Server: failed to request the cluster-info ConfigMap: client rate limiter Wait returned an error: context deadline exceeded\n${SEE_STACK}`,
        1,
        stdout,
      )
    await host.clock.sleep(RETRY_MS)
  }
}

export async function reset(call: Call): Promise<CommandResult> {
  const { host } = call
  const { flags, values } = parseFlags(call.argv.slice(1), VALUE_FLAGS)
  const config = await configOf(call, values.get('--config')?.[0])
  if (isAnswer(config)) return config
  const force = flags.has('-f') || flags.has('--force') || config.reset?.['force'] === true
  if (!force && !/^y/i.test(call.stdin))
    return err(
      `W0000 00:00:00.000000       1 preflight.go:55] [reset] WARNING: Changes made to this host by 'kubeadm init' or 'kubeadm join' will be reverted.\nerror: error execution phase preflight: won't proceed; the user didn't answer (Y|y) in order to continue\n${SEE_STACK}`,
      1,
      '[reset] Are you sure you want to proceed? [y/N]: ',
    )
  await host.clock.work(RESET_MS)
  const { node } = host
  if (node?.controlPlane === true) {
    const member = node.cluster.etcdMembers().find(({ name }) => name === node.nodeName)
    if (member !== undefined && node.cluster.etcdMembers().length > 1) node.cluster.removeEtcdMember(member.id)
  }
  const kubelet = host.unit('kubelet')
  if (kubelet !== undefined) host.stopUnit(kubelet)
  host.node = undefined
  for (const dir of ['/etc/kubernetes/manifests', '/var/lib/kubelet', '/etc/kubernetes/pki', '/var/lib/etcd'])
    host.disk.empty(dir)
  for (const name of ['admin', 'super-admin', 'kubelet', 'bootstrap-kubelet', 'controller-manager', 'scheduler'])
    host.disk.remove(`/etc/kubernetes/${name}.conf`)
  host.mutated('kubeadm reset')
  return {
    stdout:
      '[preflight] Running pre-flight checks\n[reset] Stopping the kubelet service\n[reset] Unmounting mounted directories in "/var/lib/kubelet"\n[reset] Deleting contents of directories: [/etc/kubernetes/manifests /var/lib/kubelet /etc/kubernetes/pki]\n[reset] Deleting files: [/etc/kubernetes/admin.conf /etc/kubernetes/super-admin.conf /etc/kubernetes/kubelet.conf /etc/kubernetes/bootstrap-kubelet.conf /etc/kubernetes/controller-manager.conf /etc/kubernetes/scheduler.conf]\n\nThe reset process does not perform cleanup of CNI plugin configuration,\nnetwork filtering rules and kubeconfig files.\n\nFor information on how to perform this cleanup manually, please see:\n    https://k8s.io/docs/reference/setup-tools/kubeadm/kubeadm-reset/\n\n',
    stderr:
      node === undefined || !node.controlPlane
        ? 'W0000 00:00:00.000000       1 removeetcdmember.go:105] [reset] No kubeadm config, using etcd pod spec to get data directory\n'
        : '',
    exit: 0,
  }
}

export async function upgrade(call: Call): Promise<CommandResult> {
  const { host } = call
  const { rest, values } = parseFlags(call.argv.slice(1), [...VALUE_FLAGS, '--certificate-renewal', '--etcd-upgrade'])
  const [verb, asked] = rest
  const { node } = host
  const own = `v${upstreamVersion(host, 'kubeadm')}`
  if (node === undefined)
    return err(
      `error: couldn't create a Kubernetes client from file "/etc/kubernetes/admin.conf": failed to load admin kubeconfig: open /etc/kubernetes/admin.conf: no such file or directory\n${SEE_STACK}`,
    )
  if (verb === 'plan')
    return values.get('-o')?.[0] === 'json'
      ? out()
      : out(`[upgrade/versions] Target version: ${own}\n[upgrade/versions] kubeadm version: ${own}\n`)
  const power = host.powerSignal
  await host.clock.work(verb === 'apply' ? INIT_MS : JOIN_MS)
  if (verb === 'apply') {
    if (!node.controlPlane)
      return err(`error: couldn't create a Kubernetes client from file "/etc/kubernetes/admin.conf"\n${SEE_STACK}`)
    const version = asked === undefined ? own : asked.startsWith('v') ? asked : `v${asked}`
    const present = minorOf(node.cluster.version)
    const wrong =
      minorOf(version) > minorOf(own)
        ? `Specified version to upgrade to "${version}" is higher than the kubeadm version "${own}". Upgrade kubeadm first using the tool you used to install kubeadm`
        : minorOf(version) > present + 1
          ? `Specified version to upgrade to "${version}" is too high; kubeadm can upgrade only 1 minor version at a time`
          : minorOf(version) < present - 1
            ? `Specified version to downgrade to "${version}" is too low; kubeadm can downgrade only 1 minor version at a time`
            : undefined
    if (wrong !== undefined)
      return err(
        `[upgrade/version] FATAL: the --version argument is invalid due to these fatal errors:\n\n\t- ${wrong}\n\n${SEE_STACK}`,
      )
    host.mutated(`kubeadm upgrade apply ${version}`)
    if (power.aborted) return err('', 1)
    node.cluster.upgrade(node.nodeName, version)
    writeControlPlane(host, version, await storedConfiguration(node.cluster))
    node.certificatesSince = host.clock.now()
    return out(
      `[upgrade] SUCCESS! A control plane node of your cluster was upgraded to "${version}".\n\n[upgrade] Now please proceed with upgrading the rest of the nodes by following the right order.\n`,
    )
  }
  if (verb === 'node') {
    host.mutated('kubeadm upgrade node')
    if (power.aborted) return err('', 1)
    if (node.controlPlane) {
      // Upgrades to the version that `upgrade apply` set, regardless of kubeadm's own version.
      node.cluster.upgradeNode(node.nodeName)
      writeControlPlane(host, node.cluster.version, await storedConfiguration(node.cluster))
      node.certificatesSince = host.clock.now()
    }
    return out(
      '[upgrade] Backing up kubelet config file to /etc/kubernetes/tmp/kubeadm-kubelet-config\n[upgrade/kubelet-config] The kubelet configuration for this node was successfully upgraded!\n',
    )
  }
  return err(`error: unknown command "${verb}" for "kubeadm upgrade"\n${SEE_STACK}`)
}
