import type { BuiltSpec, Cni, EngineName } from '../../../src/core/spec/cluster-spec.ts'
import { componentSettings } from '../../../templates/components/index.ts'

/** A resolved spec with one control plane and two workers, for tests that bypass the parser. */
export function sampleSpec(
  engine: EngineName,
  cni: Cni = { kind: 'flannel', version: '0.28.9', backend: 'vxlan' },
  sops = engine === 'flux',
): BuiltSpec {
  const vm = (name: string, role: 'control-plane' | 'worker', i: number) =>
    ({
      kind: 'vm',
      name,
      role,
      address: `10.4.0.${10 + i}`,
      labels: {},
      taints: [],
      optional: false,
      provider: 'pve',
      node: 'pve1',
      vmid: 400 + i,
      prefixLength: 24,
      cores: 2,
      memoryMiB: 4096,
      diskGiB: 40,
      extraDisks: role === 'worker' ? [{ purpose: 'scratch', storage: 'nvme', sizeGiB: 100 }] : [],
      passthrough: [],
      performance: { hugePages: false },
    }) as const
  const repository = {
    sshUrl: 'ssh://git@github.com/me/homelab.git',
    branch: 'main',
    knownHosts: ['github.com ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl'],
  }
  return {
    name: 'home',
    repository,
    lifecycle: 'keep',
    kubernetes: {
      distribution: 'kubeadm',
      version: '1.36.3',
      runtime: { kind: 'containerd' },
      kubelet: { featureGates: {} },
      proxyMode: 'iptables',
      firewall: 'none',
      packages: [],
    },
    endpoint: { host: '10.4.0.11', port: 6443, keptBy: 'control-plane', certSANs: [] },
    network: { pods: '10.244.0.0/16', services: '10.96.0.0/12', dnsDomain: 'cluster.local', cni },
    providers: {
      pve: {
        kind: 'proxmox',
        connection: 'lab',
        storage: 'local-zfs',
        imageStorage: 'local',
        bridge: 'vmbr0',
        gateway: '10.4.0.1',
        nameservers: ['10.4.0.1'],
        cpuType: 'host',
        user: 'slipway',
        authorizedKeys: [],
        image: { name: 'debian-13', url: 'https://cloud.debian.org/x.qcow2', file: 'x.qcow2' },
      },
    },
    machines: [vm('cp-1', 'control-plane', 1), vm('w-1', 'worker', 2), vm('w-2', 'worker', 3)],
    gitops: {
      engine,
      version: { flux: '2.9.4', argocd: '3.4.4', fleet: '0.15.6' }[engine],
      apps: 'clusters/home/apps',
      interval: '1m',
      secrets: { sops },
      repository,
    },
    components: {},
    mirrors: { packages: {}, binaries: {}, charts: {}, manifests: {}, containerImages: {}, osImages: {} },
    upgrades: { parallel: 1, drainTimeoutSeconds: 600 },
  }
}

export const ciliumWithEverything: Cni = {
  kind: 'cilium',
  version: '1.20.0',
  encryption: 'wireguard',
  routing: 'tunnel',
  gatewayApi: true,
  ingress: false,
  hubble: { relay: true, ui: true },
  loadBalancer: { announce: 'l2', addresses: [{ from: '10.4.0.200', to: '10.4.0.220' }], interfaces: [] },
}

/** Every supported component, with every setting that affects rendering. */
export const everyComponent = componentSettings.parse({
  authentik: { host: 'auth.home.example.org' },
  cephfs: {
    fsid: '8f6b1f7c-2d0e-4f6a-9c55-2f6f2b1f0a11',
    monitors: ['10.4.0.41', '10.4.0.42'],
    classes: [{ name: 'cephfs' }, { name: 'cephfs-retain', reclaim: 'Retain' }],
  },
  'cert-manager': {
    issuer: {
      acme: 'letsencrypt',
      email: 'ops@example.org',
      dns01: { provider: 'cloudflare', zone: 'example.org' },
      selfSigned: true,
    },
    certificates: [{ name: 'wildcard', namespace: 'traefik', dnsNames: ['*.home.example.org'] }],
  },
  'external-dns': {
    provider: 'cloudflare',
    zones: ['example.org'],
    records: [{ name: 'nas.example.org', address: '10.4.0.5' }],
  },
  gateway: { address: '10.4.0.201', hosts: ['*.home.example.org'] },
  'gpu-operator': { timeSlicing: 4 },
  jupyterhub: {
    auth: 'oauth',
    host: 'jupyter.home.example.org',
    oauth: {
      clientId: 'jupyterhub',
      authorizeUrl: 'https://id.example.org/authorize',
      tokenUrl: 'https://id.example.org/token',
      userUrl: 'https://id.example.org/userinfo',
      users: ['ada'],
    },
    profiles: [
      { name: 'One GPU', image: 'quay.io/jupyter/pytorch-notebook:cuda12-2026-10-05', gpus: 1, memory: '64Gi' },
    ],
    home: { class: 'nfs-client', size: '50Gi' },
    scratch: { class: 'scratch', size: '200Gi' },
  },
  'local-path': {},
  'metrics-server': { insecureKubeletTls: true },
  monitoring: { host: 'grafana.home.example.org', storage: { size: '20Gi' }, logs: 'loki' },
  nfs: { server: '10.4.0.5', path: '/export' },
  postgresql: { storage: { size: '20Gi' }, secret: 'postgresql' },
  rancher: { host: 'rancher.home.example.org' },
  quotas: { students: { cpu: 8, memory: '32Gi', gpus: 2, defaults: { cpu: '500m', memory: '1Gi' } } },
  scratch: { class: 'scratch', path: '/var/lib/scratch', purpose: 'scratch' },
  'storage-classes': [{ name: 'iscsi', provisioner: 'org.democratic-csi.iscsi', parameters: { fsType: 'ext4' } }],
  'tailscale-operator': {},
  traefik: {
    address: '10.4.0.200',
    tcp: [{ name: 'postgres', port: 5432, service: 'postgresql-rw', namespace: 'postgresql' }],
  },
  valkey: { storage: { size: '2Gi' } },
})

/** Sample clusters, from the smallest to one with every component. */
export const CLUSTERS = [
  { cluster: 'flannel', specFor: (engine: EngineName) => sampleSpec(engine) },
  { cluster: 'cilium', specFor: (engine: EngineName) => sampleSpec(engine, ciliumWithEverything) },
  {
    cluster: 'every component',
    specFor: (engine: EngineName): BuiltSpec => ({
      ...sampleSpec(engine, ciliumWithEverything, true),
      components: everyComponent,
    }),
  },
] as const
