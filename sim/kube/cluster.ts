/** What the simulated `kubeadm` and `kubelet` of a host ask of the simulated Kubernetes. */
export interface KubeWorld {
  /** The cluster whose API answers at `endpoint` (`host:port`, as a join would dial it), if there is one. */
  clusterAt(endpoint: string): KubeCluster | undefined
  /** `kubeadm init` on the first control plane: PKI, API server at the node's own address, first node. */
  init(input: ClusterInit): Promise<KubeCluster>
  /** `k3s server` without a cluster to join: PKI, API server at the node's own address, first node. */
  initK3s?(input: K3sInit): Promise<KubeCluster>
}

export interface K3sInit {
  readonly kubernetesVersion: string
  readonly node: NodeInfo
  readonly token: string
  readonly podSubnet: string
  readonly serviceSubnet: string
  readonly dnsDomain: string
  readonly certSANs: readonly string[]
  readonly datastore: 'etcd' | 'sqlite'
  /** Parts that come with K3s and are not wanted. */
  readonly disable: readonly string[]
  /** What the datastore holds already, and whose certificate authority is in it (PEM). */
  readonly restored?: { readonly text: string; readonly authority: string }
}

/** What a server of K3s runs with since its last start. */
export interface K3sServer {
  readonly version: string
  /** What has to be the same on all servers, as text. */
  readonly critical: string
  /** Password of the user `node`; without it, that is the server token. */
  readonly agentToken: string | undefined
  /** See {@link NodeInfo.ownNetwork}. */
  readonly network: string | undefined
}

/** What the program `k3s` of a host asks of its cluster, beside what every kubelet does. */
export interface K3sControl {
  /** What K3s logs when it refuses; `undefined` when the machine is in. */
  join(input: {
    readonly user: string
    /** The password part of the token. */
    readonly token: string
    /** What the machine proves its name with. */
    readonly password: string
    readonly node: NodeInfo
    /** What has to be the same on all servers; absent for an agent. */
    readonly critical?: string
  }): Promise<string | undefined>
  /** Whether a machine is the node of that name: what K3s logs when it is not. The first one with a name sets its password. */
  admit(node: string, password: string): string | undefined
  /** A server has started. */
  serves(node: string, started: K3sServer): void
  /** Objects of `server/manifests`, made when they are not there. */
  deploy(manifests: readonly string[]): void
}

export interface ClusterInit {
  readonly kubernetesVersion: string
  readonly node: NodeInfo
  /** `host:port` that clients use; equal to the node's own address when no other is configured. */
  readonly controlPlaneEndpoint: string
  readonly podSubnet: string
  readonly serviceSubnet: string
  readonly certSANs: readonly string[]
  /** `abcdef.0123456789abcdef` and how long it lives. */
  readonly bootstrapTokens: readonly { readonly token: string; readonly ttlMs: number }[]
  readonly skipKubeProxy: boolean
  /** The kubeadm ClusterConfiguration document, kept in ConfigMap kube-system/kubeadm-config. */
  readonly clusterConfiguration: unknown
  /** What was given for all kubelets and for kube-proxy, as far as it was. */
  readonly kubelet?: Readonly<Record<string, unknown>>
  readonly proxy?: Readonly<Record<string, unknown>>
  readonly uploadCertsKey?: string
  /** Authorities and service account keys that are there already, path → PEM. */
  readonly pki?: ReadonlyMap<string, string>
}

export interface NodeInfo {
  readonly name: string
  readonly address: string
  /** On the LAN, where its node has an address of another network. */
  readonly lanAddress?: string
  readonly kubeletVersion: string
  readonly containerRuntime: string
  readonly osImage: string
  readonly cores: number
  readonly memoryMiB: number
  readonly taints: readonly { readonly key: string; readonly value?: string; readonly effect: string }[]
  readonly labels: Readonly<Record<string, string>>
  readonly annotations?: Readonly<Record<string, string>>
  /** Back end of the pod network that is inside the kubelet's program, as Flannel is in K3s: `vxlan`. */
  readonly ownNetwork?: string | undefined
  /** Conditions beside those of every kubelet, by type. */
  readonly conditions?: Readonly<Record<string, { readonly reason: string; readonly message: string }>>
}

export type JoinRefusal = 'unknown-token' | 'wrong-ca-hash' | 'no-certificate-key' | 'node-ready' | 'etcd-learner-busy'

export interface KubeCluster {
  readonly endpoint: string
  /** PEM files as under /etc/kubernetes/pki, path → content. */
  readonly pki: ReadonlyMap<string, string>
  /** SHA-256 of the CA's SubjectPublicKeyInfo, `sha256:<hex>`. */
  readonly caCertHash: string
  kubeconfig(user: 'admin' | 'super-admin' | `node:${string}`, server: string): string
  createToken(token: string, ttlMs: number): void
  uploadCerts(certificateKey: string): void
  join(input: {
    readonly token: string
    readonly caCertHashes: readonly string[]
    readonly node: NodeInfo
    readonly controlPlane?: { readonly certificateKey?: string }
  }): Promise<{ readonly ok: true } | { readonly ok: false; readonly refused: JoinRefusal }>
  /** etcd members as `etcdctl member list` shows them. */
  etcdMembers(): readonly {
    readonly id: string
    readonly name: string
    readonly address: string
    readonly learner: boolean
    /** Whether it answers. */
    readonly running: boolean
  }[]
  removeEtcdMember(id: string): boolean
  /** The kubelet of a node went away (power, stop) or came back; the Node turns NotReady or Ready again. */
  kubelet(node: string, state: 'running' | 'stopped'): void
  /** Version that the cluster's own configuration names, which `kubeadm upgrade node` goes to. */
  readonly version: string
  /** `kubeadm upgrade apply` on a control plane: its static pods, and the configuration of the cluster. */
  upgrade(node: string, version: string): void
  /** `kubeadm upgrade node` on a control plane: its static pods alone. */
  upgradeNode(node: string): void
  kubeletVersion(node: string, version: string): void
  /** A kubelet has started with so much kept from pods, in thousandths of a core and KiB. */
  keep(node: string, reserved: { readonly milliCpu: number; readonly memoryKi: number }): void
  /** The kubelet no longer finds the manifests of API server and etcd on a node, or finds them again. */
  staticPods(node: string, state: 'running' | 'stopped'): void
  /** `kubeadm certs renew all`: every certificate of a control plane anew, path → PEM; kubeconfigs too. */
  renew(node: string): Promise<ReadonlyMap<string, string>>
  /** Annotations of the manifests of static pods, as the kubelet shows them on their mirror pods. */
  restarted(node: string, annotations: ReadonlyMap<string, Readonly<Record<string, string>>>): void
  /** All that etcd holds, as the text of a snapshot. */
  saveEtcd(): string
  /** etcd starts on the text of a snapshot instead of what it held. */
  loadEtcd(saved: string): void
  /** Set for a cluster that K3s made. */
  readonly k3s?: K3sControl
  /** Answers a `kubectl` command line run on a control plane with admin rights. */
  kubectl(
    argv: readonly string[],
    stdin: string,
  ): Promise<{ readonly exit: number; readonly stdout: string; readonly stderr: string }>
}
