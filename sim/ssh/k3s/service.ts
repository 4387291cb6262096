import type { K3sServer, KubeCluster, NodeInfo } from '../../kube/cluster.ts'
import { hex } from '../../random.ts'
import type { SimHost } from '../host.ts'
import { claimVirtualIp, startNodeNetwork } from '../node-network.ts'
import type { Unit } from '../unit.ts'
import { reservedByFlags } from '../reserved.ts'
import { agentCertificate, serverCertificates, servingCertificate, withAdmin } from './certificates.ts'
import { syncKubeVip } from './kube-vip.ts'
import { cacheServers, dialled, startLoadBalancer } from './load-balancer.ts'
import { digestOf, parseDatastore } from './snapshot.ts'
import { hashOfCa, parseToken } from './token.ts'
import { criticalSettings, readSettings, type K3sSettings } from './config.ts'

/** First start of a small server on an SSD, including the etcd election and certificate generation. */
const INIT_MS = 15_000
const JOIN_MS = 6_000
const RESTART_MS = 4_000
const PROGRAM = '/usr/local/bin/k3s'
const DATA = '/var/lib/rancher/k3s'
const KUBECONFIG = '/etc/rancher/k3s/k3s.yaml'
const AGENT_CERTIFICATE = `${DATA}/agent/client-kubelet.crt`
const PASSWORD = '/etc/rancher/node/password'
/** Where the simulated `k3s server --cluster-reset` writes the data for etcd's next start. */
const RESTORED = `${DATA}/server/db/etcd/restored`
const STATE = `${DATA}/server/db/state.db`

/** The installed version, e.g. `v1.36.4+k3s1`. The mirror's stub binary contains it in its only line. */
function k3sVersion(host: SimHost): string | undefined {
  return / @(v[0-9][^ ]*) /.exec(host.disk.text(PROGRAM) ?? '')?.[1]
}

export function isK3sUnit(name: string): boolean {
  return name === 'k3s.service' || name === 'k3s-agent.service'
}

/**
 * Starts K3s, as `systemctl start` awaits it. On failure the unit is marked failed and the reason goes to its journal.
 */
export async function startK3s(host: SimHost, at: Unit): Promise<void> {
  const { powerSignal } = host
  const failure = await run(host, at.name === 'k3s.service' ? 'server' : 'agent')
  if (powerSignal.aborted) return
  if (failure === undefined) return
  at.journal = `time="1970-01-01T00:00:00Z" level=fatal msg="${failure}"`
  // Only with `Type=notify` does systemd wait for K3s; otherwise the unit counts as started, and crash-loops.
  if (/^Type=notify$/m.test(host.disk.text(`/etc/systemd/system/${at.name}`) ?? '')) {
    at.active = false
    at.failed = true
  } else at.mainPid = 0
}

export function stopK3s(host: SimHost): void {
  if (host.node === undefined) return
  if (host.unit('k3s-agent')?.failed !== true) cacheServers(host, host.node.cluster)
  host.node.cluster.kubelet(host.node.nodeName, 'stopped')
}

async function run(host: SimHost, role: 'server' | 'agent'): Promise<string | undefined> {
  const version = k3sVersion(host)
  if (version === undefined) return 'the program cannot be executed'
  if (host.disk.text('/sys/fs/cgroup/cgroup.controllers')?.includes('memory') === false)
    return 'failed to find memory cgroup (v2)'
  const settings = readSettings(host, role)
  if (typeof settings === 'string') return settings
  const token = secretOf(host, settings, 'token')
  const gate = unknownFeatureGate(settings)
  if (gate !== undefined) return `kubelet exited: unrecognized feature gate: ${gate}`
  const known = host.disk.find(role === 'server' ? `${DATA}/server/token` : AGENT_CERTIFICATE)
  if (known === undefined || (settings['server'] !== undefined && wasRemovedFromEtcd(host))) host.node = undefined
  if (host.node !== undefined)
    return reportReserved(host, settings, await again(host, host.node.cluster, settings, version))
  if (token === undefined || token === '')
    return role === 'agent' ? '--token is required' : 'starting kubernetes: token is required to join a cluster'
  const server = settings['server']?.[0]
  if (role === 'agent' && server === undefined) return '--server is required'
  const refused =
    server === undefined
      ? await init(host, token, settings, version)
      : await join(host, { role, server, token, settings, version })
  return reportReserved(host, settings, refused)
}

/**
 * A server that was removed from etcd moves its data aside and rejoins through its configured server. @see
 * https://github.com/k3s-io/k3s/blob/master/pkg/etcd/etcd.go (tombstone)
 */
function wasRemovedFromEtcd({ node }: SimHost): boolean {
  return node?.controlPlane === true && node.cluster.etcdMembers().every(({ name }) => name !== node.nodeName)
}

/** The simulator has no list of feature gates: it rejects those that start with `Unknown`. */
function unknownFeatureGate(settings: K3sSettings): string | undefined {
  return /feature-gates=(?:\S*,)?(Unknown\w*)=/.exec((settings['kubelet-arg'] ?? []).join(' '))?.[1]
}

/** The embedded kubelet reports its reserved resources. */
function reportReserved({ node }: SimHost, settings: K3sSettings, refused: string | undefined): string | undefined {
  if (refused === undefined) node?.cluster.setReserved(node.nodeName, reservedByFlags(settings['kubelet-arg'] ?? []))
  return refused
}

async function again(
  host: SimHost,
  cluster: KubeCluster,
  settings: K3sSettings,
  version: string,
): Promise<string | undefined> {
  const { powerSignal, node } = host
  await host.clock.work(RESTART_MS)
  if (powerSignal.aborted || node === undefined) return undefined
  const member = cluster.etcdMembers().find(({ name }) => name === node.nodeName)
  const address = settings['node-ip']?.[0] ?? host.spec.address
  // See k3s-io/k3s#6524.
  if (member !== undefined && member.address !== address)
    return `this server is a not a member of the etcd cluster. Found [${member.name}=https://${member.address}:2380], expect: ${member.name}=https://${address}:2380`
  const [server = ''] = settings['server'] ?? []
  // A server with etcd data does not need its `server`; see shouldBootstrapLoad in pkg/cluster/bootstrap.go.
  if (!node.controlPlane && !startLoadBalancer(host, cluster, server))
    return 'failed to get CA certs: all servers failed'
  const refused = cluster.k3s?.admit(node.nodeName, passwordOf(host))
  if (refused !== undefined) return refused
  node.kubeletVersion = version
  await certificates(host, cluster)
  if (node.controlPlane) {
    migrateFromSqlite(host, cluster, settings, version)
    await servingCertificate(cluster, settings['tls-san'] ?? [])
    cluster.k3s?.serves(node.nodeName, started(host, settings, version))
    tokenFiles(host, cluster, settings)
    cluster.k3s?.deploy(manifests(host))
  } else cluster.kubeletVersion(node.nodeName, version)
  cluster.kubelet(node.nodeName, 'running')
  return undefined
}

/**
 * `cluster-init` matters only without etcd data. @see https://github.com/k3s-io/k3s/blob/master/pkg/etcd/etcd.go (Start,
 * migrateFromSQLite)
 */
function migrateFromSqlite(host: SimHost, cluster: KubeCluster, settings: K3sSettings, version: string): void {
  const database = host.disk.text(STATE)
  if (settings['cluster-init']?.[0] !== 'true' || database === undefined) return
  cluster.k3s?.migrateToEtcd(nodeInfo(host, 'server', settings, version, 'etcd'))
  serverFiles(host, cluster, settings, 'etcd')
  host.disk.put(`${STATE}.migrated`, database, 0o600)
  host.disk.remove(STATE)
}

async function init(host: SimHost, token: string, settings: K3sSettings, version: string): Promise<string | undefined> {
  const { powerSignal } = host
  host.mutated('k3s server')
  const datastore = settings['cluster-init']?.[0] === 'true' ? 'etcd' : 'sqlite'
  await host.clock.work(INIT_MS / 2)
  if (powerSignal.aborted) return undefined
  const text = host.disk.text(RESTORED) ?? (datastore === 'sqlite' ? host.disk.text(STATE) : undefined) ?? ''
  const saved = parseDatastore(text)
  if (saved !== undefined && saved.bootstrap.token !== digestOf(token))
    return 'starting kubernetes: preparing server: bootstrap data already found and encrypted with different token'
  const node = nodeInfo(host, 'server', settings, version, datastore)
  const cluster = await host.world.kube.initK3s?.({
    kubernetesVersion: version.replace(/^v/, ''),
    node,
    token: parseToken(token).password,
    podSubnet: settings['cluster-cidr']?.[0] ?? '10.42.0.0/16',
    serviceSubnet: settings['service-cidr']?.[0] ?? '10.43.0.0/16',
    dnsDomain: settings['cluster-domain']?.[0] ?? 'cluster.local',
    certSANs: settings['tls-san'] ?? [],
    datastore,
    disable: settings['disable'] ?? [],
    ...(saved === undefined ? {} : { restored: { text, authority: saved.bootstrap.authority } }),
  })
  if (cluster === undefined) throw new Error('this Kubernetes has no K3s')
  const refused = cluster.k3s?.admit(node.name, passwordOf(host))
  if (refused !== undefined) return refused
  cluster.k3s?.serves(node.name, started(host, settings, version))
  await became(host, cluster, 'server', version)
  serverFiles(host, cluster, settings, datastore)
  claimVirtualIp(host, `${DATA}/server/manifests`)
  for (const path of [RESTORED, `${DATA}/server/db/reset-flag`])
    if (host.disk.find(path) !== undefined) host.disk.remove(path)
  await host.clock.work(INIT_MS / 2)
  return undefined
}

async function join(
  host: SimHost,
  how: {
    readonly role: 'server' | 'agent'
    readonly server: string
    readonly token: string
    readonly settings: K3sSettings
    readonly version: string
  },
): Promise<string | undefined> {
  const { role, server, token, settings, version } = how
  const { powerSignal } = host
  await host.clock.work(JOIN_MS)
  if (powerSignal.aborted) return undefined
  const cluster = host.world.kube.clusterAt(dialled(host, server))
  if (cluster?.k3s === undefined)
    return `failed to get CA certs: Get \\"${server}/cacerts\\": dial tcp: connect: no route to host`
  const node = nodeInfo(host, role, settings, version, 'etcd')
  const { caHash, user = 'node', password } = parseToken(token)
  if (caHash !== undefined && caHash !== caHashOf(cluster))
    return `token CA hash does not match the Cluster CA certificate hash: ${caHash} != ${caHashOf(cluster)}`
  const refused = await cluster.k3s.join({
    user: role === 'server' ? 'server' : user,
    token: password,
    password: passwordOf(host),
    node,
    ...(role === 'server' ? { critical: criticalSettings(settings) } : {}),
  })
  if (refused !== undefined) return refused
  if (role === 'server') {
    cluster.k3s.serves(node.name, started(host, settings, version))
    await servingCertificate(cluster, settings['tls-san'] ?? [])
  } else startLoadBalancer(host, cluster, server)
  host.mutated(`k3s ${role}`)
  await became(host, cluster, role, version)
  if (role === 'server') serverFiles(host, cluster, settings, 'etcd')
  return undefined
}

function started(host: SimHost, settings: K3sSettings, version: string): K3sServer {
  const agentToken = secretOf(host, settings, 'agent-token')
  return { version, critical: criticalSettings(settings), agentToken, network: networkOf(settings) }
}

/** The `-file` option wins over the plain one. */
function secretOf(host: SimHost, settings: K3sSettings, option: 'token' | 'agent-token'): string | undefined {
  return host.disk.text(settings[`${option}-file`]?.[0] ?? '')?.trim() ?? settings[option]?.[0]
}

function caHashOf({ pki }: KubeCluster): string {
  return hashOfCa(pki.get('/etc/kubernetes/pki/ca.crt')!)
}

/** A server writes both tokens in secure form at every start. @see https://docs.k3s.io/cli/token#token-types */
function tokenFiles(host: SimHost, cluster: KubeCluster, settings: K3sSettings): void {
  const prefix = `K10${caHashOf(cluster)}::`
  const { password } = parseToken(secretOf(host, settings, 'token') ?? '')
  host.disk.put(`${DATA}/server/token`, `${prefix}server:${password}\n`, 0o600)
  const agentToken = secretOf(host, settings, 'agent-token')
  host.disk.remove(`${DATA}/server/agent-token`)
  if (agentToken === undefined) host.disk.link(`${DATA}/server/agent-token`, `${DATA}/server/token`)
  else host.disk.put(`${DATA}/server/agent-token`, `${prefix}node:${agentToken}\n`, 0o600)
}

/** The backend, as Flannel names it. */
function networkOf(settings: K3sSettings): string | undefined {
  const [backend = 'vxlan'] = settings['flannel-backend'] ?? []
  return backend === 'none' ? undefined : backend.replace('-native', '')
}

async function became(host: SimHost, cluster: KubeCluster, role: 'server' | 'agent', version: string): Promise<void> {
  host.node = {
    cluster,
    nodeName: host.hostname,
    controlPlane: role === 'server',
    kubeletVersion: version,
    certificatesSince: host.clock.now(),
    staticPods: true,
  }
  await certificates(host, cluster)
  for (const link of ['cni0', 'flannel.1']) host.links.add(link)
  startNodeNetwork(host)
}

/** Refreshes certificates at every start. A server also writes the admin kubeconfig. */
async function certificates(host: SimHost, cluster: KubeCluster): Promise<void> {
  const { nodeName, controlPlane } = host.node!
  if (controlPlane) {
    await serverCertificates(host, cluster)
    host.disk.put(KUBECONFIG, withAdmin(host, cluster.kubeconfig('admin', 'https://127.0.0.1:6443')), 0o600)
    syncKubeVip(host)
  }
  await agentCertificate(host, cluster, nodeName)
}

/** The node password, generated at the first start. */
function passwordOf(host: SimHost): string {
  const there = host.disk.text(PASSWORD)?.trim()
  if (there !== undefined && there !== '') return there
  const made = hex(host.world.random, 32)
  host.disk.put(PASSWORD, `${made}\n`, 0o600)
  return made
}

function serverFiles(host: SimHost, cluster: KubeCluster, settings: K3sSettings, datastore: 'etcd' | 'sqlite'): void {
  tokenFiles(host, cluster, settings)
  host.disk.put(datastore === 'etcd' ? `${DATA}/server/db/etcd/name` : STATE, `${host.hostname}\n`, 0o600)
  cluster.k3s?.deploy(manifests(host))
}

function manifests(host: SimHost): readonly string[] {
  const folder = `${DATA}/server/manifests`
  return host.disk
    .names(folder)
    .filter((name) => name.endsWith('.yaml'))
    .flatMap((name) => host.disk.text(`${folder}/${name}`) ?? [])
}

function nodeInfo(
  host: SimHost,
  role: 'server' | 'agent',
  settings: K3sSettings,
  version: string,
  datastore: 'etcd' | 'sqlite',
): NodeInfo {
  const member = role === 'server' && datastore === 'etcd'
  const name = settings['node-name']?.[0] ?? host.hostname
  const address = settings['node-ip']?.[0] ?? host.spec.address
  return {
    name,
    address,
    ...(address === host.spec.address ? {} : { lanAddress: host.spec.address }),
    kubeletVersion: version,
    containerRuntime: 'containerd://2.3.7-k3s1',
    osImage: host.spec.os.prettyName,
    cores: host.spec.cores,
    memoryMiB: host.spec.memoryMiB,
    taints: (settings['node-taint'] ?? []).map((taint) => {
      const [, key = '', value = '', effect = ''] = /^([^=:]+)(?:=([^:]*))?:(.+)$/.exec(taint) ?? []
      return { key, effect, ...(value === '' ? {} : { value }) }
    }),
    labels: {
      'node.kubernetes.io/instance-type': 'k3s',
      ...(role === 'server' ? { 'node-role.kubernetes.io/control-plane': 'true' } : {}),
      ...(member ? { 'node-role.kubernetes.io/etcd': 'true' } : {}),
    },
    ...(member
      ? {
          annotations: { 'etcd.k3s.cattle.io/node-name': name, 'etcd.k3s.cattle.io/node-address': address },
          conditions: {
            EtcdIsVoter: { reason: 'MemberNotLearner', message: 'Node is a voting member of the etcd cluster' },
          },
        }
      : {}),
    // An agent gets it from its server.
    ownNetwork: networkOf(settings),
  }
}
