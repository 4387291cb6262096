/** The interface from a simulated host's `kubeadm` and `kubelet` to the simulated Kubernetes. */
export interface KubeWorld {
  /** The cluster that serves `endpoint` (`host:port`, as a join would dial it), if any. */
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
  /** Packaged components to disable. */
  readonly disable: readonly string[]
  /** The contents of an existing datastore, and its CA certificate (PEM). */
  readonly restored?: { readonly text: string; readonly authority: string }
}

/** The configuration that a K3s server was last started with. */
export interface K3sServer {
  readonly version: string
  /** The serialized settings that must match on all servers. */
  readonly critical: string
  /** Password of the user `node`; defaults to the server token. */
  readonly agentToken: string | undefined
  /** See {@link NodeInfo.ownNetwork}. */
  readonly network: string | undefined
}

/** The K3s-specific interface from a host's `k3s` command to its cluster. */
export interface K3sControl {
  /** Returns the error that K3s logs if it rejects the join; `undefined` on success. */
  join(input: {
    readonly user: string
    /** The password part of the token. */
    readonly token: string
    /** The node password, which proves ownership of the node name. */
    readonly password: string
    readonly node: NodeInfo
    /** The settings that must match on all servers; absent for an agent. */
    readonly critical?: string
  }): Promise<string | undefined>
  /**
   * Checks a node password, and returns the error that K3s logs on a mismatch. The first use of a name sets its
   * password.
   */
  admit(node: string, password: string): string | undefined
  /** Moves the contents of SQLite into a new etcd, whose only member is this server. */
  migrateToEtcd(node: NodeInfo): void
  /** Records that a server has started. */
  serves(node: string, started: K3sServer): void
  /** Creates or updates the objects from `server/manifests`. Those of a removed manifest stay. */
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
  /** Tokens (`abcdef.0123456789abcdef`) and their lifetimes. */
  readonly bootstrapTokens: readonly { readonly token: string; readonly ttlMs: number }[]
  readonly skipKubeProxy: boolean
  /** The kubeadm ClusterConfiguration document, stored in the ConfigMap kube-system/kubeadm-config. */
  readonly clusterConfiguration: unknown
  /** The cluster-wide kubelet and kube-proxy configuration, if given. */
  readonly kubelet?: Readonly<Record<string, unknown>>
  readonly proxy?: Readonly<Record<string, unknown>>
  readonly uploadCertsKey?: string
  /** Existing CAs and service account keys, as PEM by path. */
  readonly pki?: ReadonlyMap<string, string>
}

export interface NodeInfo {
  readonly name: string
  readonly address: string
  /** The machine's LAN address, if the node's address is on another network. */
  readonly lanAddress?: string
  readonly kubeletVersion: string
  readonly containerRuntime: string
  readonly osImage: string
  readonly cores: number
  readonly memoryMiB: number
  readonly taints: readonly { readonly key: string; readonly value?: string; readonly effect: string }[]
  readonly labels: Readonly<Record<string, string>>
  readonly annotations?: Readonly<Record<string, string>>
  /** Backend of an embedded CNI, such as K3s's Flannel: `vxlan`. */
  readonly ownNetwork?: string | undefined
  /** Additional node conditions, by type. */
  readonly conditions?: Readonly<Record<string, { readonly reason: string; readonly message: string }>>
}

export type JoinError = 'unknown-token' | 'wrong-ca-hash' | 'no-certificate-key' | 'node-ready' | 'etcd-learner-busy'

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
  }): Promise<{ readonly ok: true } | { readonly ok: false; readonly refused: JoinError }>
  /** etcd members as `etcdctl member list` shows them. */
  etcdMembers(): readonly {
    readonly id: string
    readonly name: string
    readonly address: string
    readonly learner: boolean
    /** Whether the member is responding. */
    readonly running: boolean
  }[]
  removeEtcdMember(id: string): boolean
  /** Reports that a node's kubelet stopped or started. The Node turns NotReady or Ready. */
  kubelet(node: string, state: 'running' | 'stopped'): void
  /** The version in the cluster configuration, which `kubeadm upgrade node` upgrades to. */
  readonly version: string
  /** `kubeadm upgrade apply` on a control plane: its static pods, and the configuration of the cluster. */
  upgrade(node: string, version: string): void
  /** `kubeadm upgrade node` on a control plane: its static pods only. */
  upgradeNode(node: string): void
  kubeletVersion(node: string, version: string): void
  /** Reports the resources that a kubelet reserves, in millicores and KiB. */
  setReserved(node: string, reserved: { readonly milliCpu: number; readonly memoryKi: number }): void
  /** Reports that a node's API server and etcd manifests were removed or restored. */
  staticPods(node: string, state: 'running' | 'stopped'): void
  /** Reports the addresses in a control plane's kube-vip manifest. */
  virtualIps(node: string, addresses: readonly string[]): void
  /** `kubeadm init phase certs apiserver`: issues a certificate for these names and the default ones. */
  issueServing(node: string, names: readonly string[]): Promise<{ readonly pem: string; readonly keyPem: string }>
  /** The certificate that a control plane's API server presents. */
  serving(node: string): { readonly pem: string; readonly keyPem: string } | undefined
  /** Reports the certificate on a control plane's disk. The API server reloads it if it matches the key. */
  reloadServing(node: string, pem: string, keyPem: string): void
  /** True if every API server that may respond at the endpoint has a certificate for the name. */
  presents(endpoint: string, name: string): boolean
  /** `kubeadm certs renew all`: returns a control plane's reissued certificates and kubeconfigs by path. */
  renew(node: string): Promise<ReadonlyMap<string, string>>
  /** Copies the annotations of static pod manifests to their mirror pods, as the kubelet does. */
  restarted(node: string, annotations: ReadonlyMap<string, Readonly<Record<string, string>>>): void
  /** Serializes etcd's contents as a snapshot. */
  saveEtcd(): string
  /** Replaces etcd's contents with a snapshot. */
  loadEtcd(saved: string): void
  /** Set for a K3s cluster. */
  readonly k3s?: K3sControl
  /** Runs a `kubectl` command as the admin on a control plane. */
  kubectl(
    argv: readonly string[],
    stdin: string,
  ): Promise<{ readonly exit: number; readonly stdout: string; readonly stderr: string }>
}
