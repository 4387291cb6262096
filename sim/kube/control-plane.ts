import { X509Certificate, createHash, createPrivateKey } from 'node:crypto'
import { isIP } from 'node:net'
import { parse, stringify } from 'yaml'
import type { SimClock } from '../clock.ts'
import type { FaultPlan } from '../faults.ts'
import type { Random } from '../random.ts'
import { hex } from '../random.ts'
import { KubeApi } from './api.ts'
import { bootstrapUser } from './auth.ts'
import { putCertificates, putStaticPods, putToken, seedCluster, seedK3s, setVersion } from './bootstrap.ts'
import { addCiliumOperator } from './cilium-operator.ts'
import { addRancher } from './rancher.ts'
import { addTigeraOperator } from './tigera-operator.ts'
import type { ClusterInit, JoinError, K3sControl, K3sInit, KubeCluster, NodeInfo } from './cluster.ts'
import { clusterPki, storeLeaf } from './cluster-pki.ts'
import { conditionOf } from './conditions.ts'
import { Controllers } from './controllers.ts'
import { addArgoCd } from './gitops/argocd.ts'
import { addSopsOperator } from './gitops/sops-operator.ts'
import type { GitAccess } from './gitops/checkout.ts'
import { Engines } from './gitops/engine.ts'
import { addFleet } from './gitops/fleet.ts'
import { addFlux } from './gitops/flux.ts'
import { Housekeeping } from './housekeeping.ts'
import { k3sControl, virtualIp } from './k3s.ts'
import { runKubectl } from './kubectl/kubectl.ts'
import { Nodes, withV } from './nodes.ts'
import { text } from './object.ts'
import type { CertificateAuthority, Leaf } from './pki.ts'
import { issue, publicKeyHash } from './pki.ts'
import { Pods } from './pods.ts'
import type { ApiServer, KubeFault } from './server.ts'
import { serveApi } from './server.ts'
import { SharedEndpoints } from './shared-endpoints.ts'
import type { SavedStore } from './store.ts'
import { Workloads } from './workloads.ts'

/** The part of `sim/lan` that a cluster needs: forwarding LAN addresses to loopback ports. */
export interface LanTable {
  register(address: string, port: number, loopbackPort: number): void
  unregister(address: string, port: number): void
}

const API_PORT = 6443
/** Simulated time for an etcd learner to catch up and be promoted. */
const LEARNER_MS = 3_000
/** `kubeadm-certs` expires after two hours. */
const CERTIFICATE_KEY_MS = 7_200_000

interface Member {
  readonly id: string
  readonly name: string
  readonly address: string
  learner: boolean
}

interface StoredConfiguration {
  readonly controlPlaneEndpoint?: string
  readonly apiServer?: { readonly certSANs?: readonly string[] }
}

export interface ClusterParts {
  readonly lan: LanTable
  readonly clock: SimClock
  readonly random: Random
  readonly faults: FaultPlan<KubeFault>
  readonly gitAccess?: GitAccess
}

export interface JoinInput {
  readonly token: string
  readonly caCertHashes: readonly string[]
  readonly node: NodeInfo
  readonly controlPlane?: { readonly certificateKey?: string }
}

/** A kubeadm or K3s cluster: certificates, one API server per control plane, etcd members and nodes. */
export class SimulatedCluster implements KubeCluster {
  readonly caCertHash: string
  readonly api: KubeApi
  readonly controllers: Controllers
  readonly nodes: Nodes
  readonly k3s?: K3sControl
  #k3sInit: K3sInit | undefined
  readonly #parts: ClusterParts
  #input: ClusterInit
  readonly #authority: CertificateAuthority
  readonly #pki: Map<string, string>
  /** Control planes whose static pod manifests were removed. */
  readonly #stopped = new Set<string>()
  readonly #users = new Map<string, Leaf>()
  readonly #servers = new Map<string, ApiServer>()
  readonly #certificates = new Map<string, Leaf>()
  readonly #sharedEndpoints = new SharedEndpoints()
  /** The shared endpoints that are registered on the LAN. */
  #registered: readonly string[] = []
  #members: Member[] = []
  #version: string
  /** Version of each API server, by node. */
  readonly #served = new Map<string, string>()
  #certificateKey: { readonly key: string; readonly until: number } | undefined

  private constructor(
    parts: ClusterParts,
    input: ClusterInit,
    root: CertificateAuthority,
    pki: Map<string, string>,
    k3s?: K3sInit,
  ) {
    this.#parts = parts
    this.#input = input
    this.#authority = root
    this.#version = withV(input.kubernetesVersion)
    this.#pki = pki
    this.caCertHash = publicKeyHash(root.pem)
    this.api = new KubeApi(parts.clock, parts.random, input.serviceSubnet)
    this.controllers = new Controllers(this.api, parts.clock)
    this.nodes = new Nodes(this.api, this.controllers, input.podSubnet)
    void new Workloads(this.api, this.controllers)
    void new Pods(this.api, this.controllers, this.nodes)
    void new Housekeeping(this.api, this.controllers, root.pem)
    addCiliumOperator(this.api, this.controllers)
    addTigeraOperator(this.api, this.controllers)
    addRancher(this.api, this.controllers)
    const { clock, faults, gitAccess } = parts
    const engines = new Engines({
      api: this.api,
      controllers: this.controllers,
      clock,
      faults,
      ...(gitAccess === undefined ? {} : { gitAccess }),
    })
    addFlux(engines)
    addArgoCd(engines)
    addSopsOperator(engines)
    addFleet(engines)
    this.#k3sInit = k3s
    if (k3s !== undefined) this.k3s = this.#k3sControl()
  }

  /** `k3s server` without a server to join. */
  static async initK3s(parts: ClusterParts, k3s: K3sInit): Promise<SimulatedCluster> {
    const input = inputOf(k3s)
    const { root, files } = await clusterPki(input, parts.clock.now())
    const cluster = new SimulatedCluster(parts, input, root, files, k3s)
    await cluster.#start(input)
    if (k3s.restored !== undefined) cluster.loadEtcd(k3s.restored.text)
    return cluster
  }

  /** `k3s server` on a datastore that holds this cluster. */
  async initK3sAgain(k3s: K3sInit): Promise<void> {
    this.#k3sInit = k3s
    await this.initAgain(inputOf(k3s))
    if (k3s.restored !== undefined) this.loadEtcd(k3s.restored.text)
  }

  #k3sControl(): K3sControl {
    const current = (): K3sInit => this.#k3sInit!
    return k3sControl({
      api: this.api,
      controllers: this.controllers,
      get init() {
        return current()
      },
      members: () => this.etcdMembers(),
      removeMember: (id) => void this.removeEtcdMember(id),
      joinAgent: (node) => this.#register(node, false),
      joinServer: (node) => this.#joinServer(node),
      serves: (node, version) => {
        this.#version = withV(version)
        this.#served.set(node, withV(version))
        this.nodes.setKubeletVersion(node, withV(version))
      },
      announce: () => this.#announce(),
    })
  }

  static async init(parts: ClusterParts, input: ClusterInit): Promise<SimulatedCluster> {
    const { root, files } = await clusterPki(input, parts.clock.now())
    const cluster = new SimulatedCluster(parts, input, root, files)
    await cluster.#start(input)
    return cluster
  }

  /** `kubeadm init` with this cluster's CAs on an empty etcd. The snapshot is restored afterwards. */
  async initAgain(input: ClusterInit): Promise<void> {
    const { files } = await clusterPki({ ...input, pki: input.pki ?? this.#pki }, this.#parts.clock.now())
    for (const [path, pem] of files) this.#pki.set(path, pem)
    this.#input = input
    this.#version = withV(input.kubernetesVersion)
    for (const [name, { controlPlane }] of this.nodes.kubelets) if (controlPlane) this.nodes.kubelets.delete(name)
    for (const [name, server] of this.#servers) if (name !== input.node.name) await server.close()
    this.#members = []
    this.#stopped.clear()
    this.#certificates.clear()
    this.#sharedEndpoints.forgetManifests()
    this.api.store.load({ revision: 0, objects: [] })
    await this.#start(input)
  }

  async #start(input: ClusterInit): Promise<void> {
    if (this.#k3sInit === undefined) await this.#issueUser('admin', 'kubernetes-admin', ['kubeadm:cluster-admins'])
    else await this.#issueUser('admin', 'system:admin', ['system:masters'])
    await this.#issueUser('super-admin', 'kubernetes-super-admin', ['system:masters'])
    storeLeaf(this.#pki, 'apiserver', await this.#serve(input.node))
    if (this.#k3sInit === undefined) seedCluster(this.api, input, this.#authority.pem)
    else seedK3s(this.api, this.#k3sInit)
    for (const { token, ttlMs } of input.bootstrapTokens) this.createToken(token, ttlMs)
    if (input.uploadCertsKey !== undefined) this.uploadCerts(input.uploadCertsKey)
    this.#members.push(this.#member(input.node, false))
    await this.#register(input.node, true)
    this.controllers.run()
  }

  /** The endpoint that `kubeadm init` was given. */
  get endpoint(): string {
    return withPort(this.#input.controlPlaneEndpoint)
  }

  get pki(): ReadonlyMap<string, string> {
    return this.#pki
  }

  get version(): string {
    return this.#version
  }

  /** The `address:port` endpoints that currently serve this cluster's API. */
  endpoints(): readonly string[] {
    const up = this.#running()
    return up.length === 0
      ? []
      : [...new Set([...this.#shared(), ...up.flatMap(addressesOf).map((address) => `${address}:${API_PORT}`)])]
  }

  #running(): readonly NodeInfo[] {
    return [...this.nodes.kubelets.values()]
      .filter(({ controlPlane, running, info }) => controlPlane && running && !this.#stopped.has(info.name))
      .map(({ info }) => info)
  }

  async #issueUser(user: string, commonName: string, organizations: readonly string[]): Promise<void> {
    this.#users.set(
      user,
      await issue(this.#authority, { commonName, organizations, usages: ['client'] }, this.#parts.clock.now()),
    )
  }

  async #register(node: NodeInfo, controlPlane: boolean): Promise<void> {
    await this.#issueUser(`node:${node.name}`, `system:node:${node.name}`, ['system:nodes'])
    const kubeadm = this.#k3sInit === undefined
    this.nodes.register(node, controlPlane, kubeadm && controlPlane)
    if (kubeadm && controlPlane) putStaticPods(this.api, node.name, this.#version)
    this.#announce()
  }

  /** Has the same subject alternative names as kubeadm's. */
  #servingCertificate(node: NodeInfo, names = this.#configuredNames()): Promise<Leaf> {
    const first = `${this.#input.serviceSubnet.split('.').slice(0, 2).join('.')}.0.1`
    const subjects = [
      ...new Set([
        'kubernetes',
        'kubernetes.default',
        'kubernetes.default.svc',
        'kubernetes.default.svc.cluster.local',
        node.name,
        first,
        node.address,
        ...names,
      ]),
    ]
    return issue(
      this.#authority,
      { commonName: 'kube-apiserver', usages: ['server'], subjects },
      this.#parts.clock.now(),
    )
  }

  /** A join takes the names from the ConfigMap, which `kubeadm init` has yet to write. */
  #configuredNames(): readonly string[] {
    const map = this.api.store.get(this.api.kind('v1', 'ConfigMap'), 'kube-system', 'kubeadm-config')
    const stored = parse(text(map, 'data', 'ClusterConfiguration') ?? '') as StoredConfiguration | null
    const endpoint = stored?.controlPlaneEndpoint ?? this.endpoint
    return [split(endpoint)[0], ...(stored?.apiServer?.certSANs ?? this.#input.certSANs)]
  }

  issueServing(node: string, names: readonly string[]): Promise<Leaf> {
    return this.#servingCertificate(this.nodes.kubelets.get(node)!.info, names)
  }

  serving(node: string): Leaf | undefined {
    return this.#certificates.get(node)
  }

  reloadServing(node: string, pem: string, keyPem: string): void {
    if (pem === this.#certificates.get(node)?.pem) return
    try {
      if (!new X509Certificate(pem).checkPrivateKey(createPrivateKey(keyPem))) return
    } catch {
      return
    }
    this.#certificates.set(node, { pem, keyPem })
    this.#servers.get(node)?.reload({ pem, keyPem })
  }

  presents(endpoint: string, name: string): boolean {
    const running = this.#running()
    const own = running.filter((info) => addressesOf(info).includes(split(endpoint)[0]))
    return (own.length > 0 ? own : running).every((info) => {
      const certificate = new X509Certificate(this.#certificates.get(info.name)!.pem)
      return (isIP(name) === 0 ? certificate.checkHost(name) : certificate.checkIP(name)) !== undefined
    })
  }

  virtualIps(node: string, addresses: readonly string[]): void {
    if (this.#sharedEndpoints.setManifest(node, addresses)) this.#announce()
  }

  /** Test control: a load balancer at `address:port` that forwards to the API servers. */
  loadBalancer(endpoint: string, state: 'up' | 'down'): void {
    this.#sharedEndpoints.setLoadBalancer(endpoint, state)
    this.#announce()
  }

  /** Starts the API server of a control plane. */
  async #serve(node: NodeInfo): Promise<Leaf> {
    const certificate = await this.#servingCertificate(node)
    const server = await serveApi({
      api: this.api,
      faults: this.#parts.faults,
      certificate,
      clientAuthority: this.#authority.pem,
      version: () => this.#served.get(node.name)!,
      outage: () => this.#outage(),
      renewLease: (node) => this.nodes.renewLease(node),
    })
    await this.#servers.get(node.name)?.close()
    this.#servers.set(node.name, server)
    this.#certificates.set(node.name, certificate)
    this.#served.set(node.name, this.#version)
    return certificate
  }

  /** Without etcd quorum, all reads and writes fail. */
  #outage(): string | undefined {
    const voting = this.#members.filter(({ learner }) => !learner)
    const up = voting.filter(({ name }) => this.nodes.kubelets.get(name)?.running !== false)
    return up.length * 2 > voting.length ? undefined : 'etcdserver: request timed out'
  }

  /** Registers the running API servers on the LAN: each at its node's address, and the first at the shared endpoint. */
  #announce(): void {
    const { lan } = this.#parts
    const running = this.#running()
    const ports = running.flatMap((info) => {
      const server = this.#servers.get(info.name)
      return server === undefined ? [] : addressesOf(info).map((address) => ({ address, port: server.port }))
    })
    for (const { controlPlane, running: up, info } of this.nodes.kubelets.values())
      if (controlPlane && (!up || this.#stopped.has(info.name)))
        for (const address of addressesOf(info)) lan.unregister(address, API_PORT)
    const [first] = ports
    for (const endpoint of this.#registered) lan.unregister(...split(endpoint))
    this.#registered = first === undefined ? [] : this.#shared()
    for (const endpoint of this.#registered) lan.register(...split(endpoint), first!.port)
    for (const { address, port } of ports) lan.register(address, API_PORT, port)
  }

  /** The endpoints besides the control planes' own addresses. A K3s cluster starts with none. */
  #shared(): readonly string[] {
    const running = this.#running().map(({ name }) => name)
    if (this.#k3sInit !== undefined) {
      const host = virtualIp(this.api)
      return [...(host === undefined ? [] : [withPort(host)]), ...this.#sharedEndpoints.served(running)]
    }
    const isOwn = this.endpoint === withPort(this.#input.node.address)
    return this.#sharedEndpoints.served(running, isOwn ? undefined : this.endpoint)
  }

  kubeconfig(user: 'admin' | 'super-admin' | `node:${string}`, server: string): string {
    const leaf = this.#users.get(user)
    if (leaf === undefined) throw new Error(`no certificate was issued for ${user}`)
    const name = user.startsWith('node:')
      ? `system:${user}`
      : user === 'admin'
        ? 'kubernetes-admin'
        : 'kubernetes-super-admin'
    const base64 = (value: string) => Buffer.from(value).toString('base64')
    return stringify(
      {
        apiVersion: 'v1',
        clusters: [
          { cluster: { 'certificate-authority-data': base64(this.#authority.pem), server }, name: 'kubernetes' },
        ],
        contexts: [{ context: { cluster: 'kubernetes', user: name }, name: `${name}@kubernetes` }],
        'current-context': `${name}@kubernetes`,
        kind: 'Config',
        users: [
          { name, user: { 'client-certificate-data': base64(leaf.pem), 'client-key-data': base64(leaf.keyPem) } },
        ],
      },
      { lineWidth: 0 },
    )
  }

  createToken(token: string, ttlMs: number): void {
    putToken(this.api, token, ttlMs)
  }

  uploadCerts(certificateKey: string): void {
    this.#certificateKey = { key: certificateKey, until: this.#parts.clock.now() + CERTIFICATE_KEY_MS }
    putCertificates(this.api, [
      'ca.crt',
      'ca.key',
      'etcd-ca.crt',
      'etcd-ca.key',
      'front-proxy-ca.crt',
      'front-proxy-ca.key',
      'sa.key',
      'sa.pub',
    ])
  }

  async join(input: JoinInput): Promise<{ readonly ok: true } | { readonly ok: false; readonly refused: JoinError }> {
    const refuse = (refused: JoinError) => ({ ok: false as const, refused })
    if (bootstrapUser(this.api, input.token) === undefined) return refuse('unknown-token')
    if (input.caCertHashes.length > 0 && !input.caCertHashes.includes(this.caCertHash)) return refuse('wrong-ca-hash')
    const node = this.api.store.get(this.api.kind('v1', 'Node'), undefined, input.node.name)
    const ready = conditionOf(node, 'Ready')?.['status'] === 'True'
    if (input.controlPlane === undefined) {
      if (ready) return refuse('node-ready')
      await this.#register(input.node, false)
      return { ok: true }
    }
    const known = this.#certificateKey
    if (
      known === undefined ||
      known.until <= this.#parts.clock.now() ||
      input.controlPlane.certificateKey !== known.key
    )
      return refuse('no-certificate-key')
    if (ready) return refuse('node-ready')
    if (this.#members.some(({ learner }) => learner)) return refuse('etcd-learner-busy')
    await this.#joinServer(input.node)
    return { ok: true }
  }

  async #joinServer(node: NodeInfo): Promise<void> {
    const member = this.#member(node, true)
    this.#members.push(member)
    await this.#serve(node)
    await this.#parts.clock.work(LEARNER_MS)
    member.learner = false
    await this.#register(node, true)
  }

  #member({ name, address }: NodeInfo, learner: boolean): Member {
    return { id: hex(this.#parts.random, 16), name, address, learner }
  }

  etcdMembers(): readonly (Member & { readonly running: boolean })[] {
    return this.#members.map((member) => ({
      ...member,
      running: this.nodes.kubelets.get(member.name)?.running !== false,
    }))
  }

  removeEtcdMember(id: string): boolean {
    const kept = this.#members.filter((member) => member.id !== id)
    const removed = kept.length < this.#members.length
    this.#members = kept
    return removed
  }

  kubelet(node: string, state: 'running' | 'stopped'): void {
    this.nodes.power(node, state)
    this.#announce()
  }

  upgrade(node: string, version: string): void {
    this.#version = withV(version)
    setVersion(this.api, version)
    this.upgradeNode(node)
  }

  upgradeNode(node: string): void {
    this.#served.set(node, this.#version)
    const kubelet = this.nodes.kubelets.get(node)
    const registered = this.api.store.get(this.api.kind('v1', 'Node'), undefined, node)
    if (kubelet?.controlPlane === true && registered?.metadata.uid === kubelet.uid)
      putStaticPods(this.api, node, this.#version)
  }

  kubeletVersion(node: string, version: string): void {
    this.nodes.setKubeletVersion(node, version)
  }

  async renew(node: string): Promise<ReadonlyMap<string, string>> {
    const kubelet = this.nodes.kubelets.get(node)
    if (kubelet === undefined) throw new Error(`the simulated cluster has no control plane "${node}"`)
    const { files } = await clusterPki({ node: kubelet.info, pki: this.#pki }, this.#parts.clock.now())
    // Renewal keeps the names of the existing certificate.
    const { subjectAltName = '' } = new X509Certificate(this.#certificates.get(node)!.pem)
    const names = subjectAltName.split(', ').map((entry) => entry.slice(entry.indexOf(':') + 1))
    storeLeaf(files, 'apiserver', await this.#servingCertificate(kubelet.info, names))
    await this.#issueUser('admin', 'kubernetes-admin', ['kubeadm:cluster-admins'])
    await this.#issueUser('super-admin', 'kubernetes-super-admin', ['system:masters'])
    return files
  }

  restarted(node: string, annotations: ReadonlyMap<string, Readonly<Record<string, string>>>): void {
    const pods = this.api.kind('v1', 'Pod')
    for (const [component, given] of annotations) {
      const pod = this.api.store.get(pods, 'kube-system', `${component}-${node}`)
      if (pod === undefined) continue
      this.api.mutate(pods, pod, (draft) => {
        draft.metadata.annotations = { ...draft.metadata.annotations, ...given }
      })
    }
  }

  saveEtcd(): string {
    return JSON.stringify(this.api.store.save())
  }

  loadEtcd(saved: string): void {
    this.api.store.load(JSON.parse(saved) as SavedStore)
    this.nodes.adopt()
    this.controllers.poke()
  }

  setReserved(node: string, reserved: { readonly milliCpu: number; readonly memoryKi: number }): void {
    this.nodes.setReserved(node, reserved)
  }

  staticPods(node: string, state: 'running' | 'stopped'): void {
    if (state === 'stopped') this.#stopped.add(node)
    else this.#stopped.delete(node)
    this.#announce()
  }

  kubectl(
    argv: readonly string[],
    stdin: string,
  ): Promise<{ readonly exit: number; readonly stdout: string; readonly stderr: string }> {
    const outage = this.#outage()
    if (outage !== undefined) return Promise.resolve({ exit: 1, stdout: '', stderr: `Error from server: ${outage}\n` })
    return runKubectl({ api: this.api, clock: this.#parts.clock, version: this.#version }, argv, stdin)
  }

  /** SHA-256 of the CA certificate itself, for tests that compare what a client pinned. */
  get authorityFingerprint(): string {
    return createHash('sha256').update(new X509Certificate(this.#authority.pem).raw).digest('hex')
  }

  get authorityPem(): string {
    return this.#authority.pem
  }

  /** Loopback port of a running API server. */
  get loopbackPort(): number {
    const [first] = this.#running()
    const server = first === undefined ? undefined : this.#servers.get(first.name)
    if (server === undefined) throw new Error('no API server of this cluster is running')
    return server.port
  }

  async close(): Promise<void> {
    this.controllers.stop()
    const { lan } = this.#parts
    for (const { controlPlane, info } of this.nodes.kubelets.values())
      if (controlPlane) for (const address of addressesOf(info)) lan.unregister(address, API_PORT)
    await Promise.all([...this.#servers.values()].map((server) => server.close()))
  }
}

function split(endpoint: string): [host: string, port: number] {
  const [, host = '', port] = /^(.*):(\d+)$/.exec(withPort(endpoint)) ?? []
  return [host, Number(port)]
}

/** The API server listens on every interface. */
function addressesOf({ address, lanAddress }: NodeInfo): readonly string[] {
  return lanAddress === undefined ? [address] : [address, lanAddress]
}

/** Converts K3s's init parameters to kubeadm's. */
function inputOf({ kubernetesVersion, node, podSubnet, serviceSubnet, certSANs }: K3sInit): ClusterInit {
  return {
    kubernetesVersion,
    node,
    controlPlaneEndpoint: `${node.address}:${API_PORT}`,
    podSubnet,
    serviceSubnet,
    certSANs,
    bootstrapTokens: [],
    skipKubeProxy: true,
    clusterConfiguration: {},
  }
}

export const withPort = (endpoint: string): string => (/:\d+$/.test(endpoint) ? endpoint : `${endpoint}:${API_PORT}`)
