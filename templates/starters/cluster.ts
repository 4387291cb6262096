import { CLUSTER_SCHEMA_FILE } from '../../src/core/spec/layout.ts'
import { formatAddress, parseAddress } from '../../src/core/base/ipv4.ts'

export interface VmSize {
  readonly cores: number
  /** As in the cluster file, such as `8GiB`. */
  readonly memory: string
  readonly disk: string
}

/** The number of VMs and their sizes. */
export interface ClusterShape {
  readonly controlPlanes: number
  readonly workers: number
  readonly controlPlaneSize: VmSize
  readonly workerSize: VmSize
}

export const STARTER_SHAPE: ClusterShape = {
  controlPlanes: 1,
  workers: 2,
  controlPlaneSize: { cores: 2, memory: '4GiB', disk: '40GiB' },
  workerSize: { cores: 4, memory: '8GiB', disk: '60GiB' },
}

export const machineCount = ({ controlPlanes, workers }: ClusterShape): number => controlPlanes + workers

/** Several control planes share one more address for the API, after those of the machines, unless `endpoint` names it. */
export const addressCount = (shape: ClusterShape, endpoint: string | undefined): number =>
  machineCount(shape) + (shape.controlPlanes > 1 && endpoint === undefined ? 1 : 0)

/** The answers that `slipway init` needs for a cluster on Proxmox. */
export interface StarterAnswers {
  /** DNS label. */
  readonly name: string
  /** Name of the Proxmox connection in `runner.yaml`. */
  readonly connection: string
  /** Proxmox node. */
  readonly node: string
  /** The node of each VM, control planes first. Defaults to `node`. */
  readonly nodes?: readonly string[]
  /** Defaults to {@link STARTER_SHAPE}. */
  readonly shape?: ClusterShape
  readonly storage: string
  readonly imageStorage: string
  readonly bridge: string
  readonly vlan?: number
  /** The Proxmox pool, if any. */
  readonly pool: string | undefined
  /** The user's own public SSH key. */
  readonly authorizedKey?: string
  /** Defaults to kubeadm. */
  readonly distribution?: HostAnswers['distribution']
  /** Default gateway, such as `10.4.0.1`. */
  readonly gateway: string
  /** The first of the consecutive addresses, with its prefix length, such as `10.4.0.11/24`. */
  readonly firstAddress: string
  /** The first of the consecutive VM IDs. */
  readonly firstId: number
  /** A virtual address for the API, which kube-vip serves. */
  readonly endpoint?: string | undefined
  readonly engine: 'flux' | 'argocd' | 'fleet'
  /** age recipients that backups are encrypted to. Without them, backups are not configured. */
  readonly recovery?: readonly string[]
}

export const STARTER: StarterAnswers = {
  name: 'home',
  connection: 'lab',
  node: 'pve1',
  storage: 'local-lvm',
  imageStorage: 'local',
  bridge: 'vmbr0',
  pool: 'slipway',
  gateway: '10.4.0.1',
  firstAddress: '10.4.0.11/24',
  firstId: 401,
  engine: 'flux',
}

/** A valid `cluster.yaml` for VMs on Proxmox. */
export function starterCluster(answers: StarterAnswers = STARTER): string {
  const { pool, vlan, authorizedKey, imageStorage, shape = STARTER_SHAPE } = answers
  const endpoint = answers.endpoint ?? (shape.controlPlanes > 1 ? addressAt(answers, machineCount(shape)) : undefined)
  const machines = [
    vmEntry(
      answers,
      { prefix: 'cp', role: 'control-plane', offset: 0, count: shape.controlPlanes },
      shape.controlPlaneSize,
    ),
    vmEntry(
      answers,
      { prefix: 'w', role: 'worker', offset: shape.controlPlanes, count: shape.workers },
      shape.workerSize,
    ),
  ]
  return clusterYaml(
    { ...answers, endpoint, distribution: answers.distribution ?? 'kubeadm' },
    `  providers:
    pve:
      kind: proxmox
      connection: ${answers.connection} # its URL and API token are in runner.yaml, outside this repository
${pool === undefined ? '' : `      pool: ${pool} # the API token's privileges on VMs are limited to this pool\n`}      image: debian-13
      storage: ${answers.storage}
${imageStorage === STARTER.imageStorage ? '' : `      imageStorage: ${imageStorage}\n`}      bridge: ${answers.bridge}
${vlan === undefined ? '' : `      vlan: ${vlan}\n`}      gateway: ${answers.gateway}
${authorizedKey === undefined ? '' : `      authorizedKeys: # these keys can log in as the user slipway\n        - ${authorizedKey}\n`}  machines:
${machines.join('')}`,
  )
}

function addressAt({ firstAddress }: StarterAnswers, offset: number): string {
  return formatAddress((parseAddress(firstAddress.split('/')[0] ?? '') ?? 0) + offset)
}

interface VmGroup {
  readonly prefix: string
  readonly role: 'control-plane' | 'worker'
  /** The number of VMs before it. */
  readonly offset: number
  readonly count: number
}

function vmEntry(answers: StarterAnswers, { prefix, role, offset, count }: VmGroup, size: VmSize): string {
  if (count === 0) return ''
  const nodes = answers.nodes?.slice(offset, offset + count) ?? [answers.node]
  const name = count === 1 ? `${prefix}-1` : `${prefix}-{1..${count}} # a range gets consecutive IDs and addresses`
  const countUp = count === 1 ? '' : '..'
  return `    - name: ${name}
      role: ${role}
      provider: pve
      node: ${new Set(nodes).size === 1 ? nodes[0] : `[${nodes.join(', ')}]`}
      id: ${answers.firstId + offset}${countUp}
      address: ${addressAt(answers, offset)}${countUp}/${answers.firstAddress.split('/')[1] ?? '24'}
      cores: ${size.cores}
      memory: ${size.memory}
      disk: ${size.disk}
`
}

/** An existing machine, reached over SSH. */
export interface StarterHost {
  /** An IPv4 address or a host name. */
  readonly address: string
  /** Defaults to 22. */
  readonly port?: number
  /** Defaults to root. */
  readonly user?: string
  /** The expected SSH host key: its type and base64 data. */
  readonly hostKey: string
}

export interface HostAnswers extends Pick<StarterAnswers, 'name' | 'engine' | 'recovery' | 'endpoint'> {
  readonly distribution: 'kubeadm' | 'k3s'
  /** The first host becomes the control plane. */
  readonly hosts: readonly StarterHost[]
}

/** A `cluster.yaml` for existing machines. */
export function starterOnHosts(answers: HostAnswers): string {
  const machines = answers.hosts.map(
    ({ address, user, port, hostKey }, i) => `    - name: ${i === 0 ? 'cp-1' : `w-${i}`}
      role: ${i === 0 ? 'control-plane' : 'worker'}
      host: ${address}
${
  user === undefined
    ? ''
    : `      user: ${user} # must accept the runner's SSH key and have passwordless sudo
`
}${port === undefined ? '' : `      port: ${port}\n`}      hostKey: ${hostKey}
`,
  )
  return clusterYaml(
    answers,
    `  machines:
${machines.join('')}`,
  )
}

type CommonAnswers = Pick<HostAnswers, 'name' | 'engine' | 'recovery' | 'distribution' | 'endpoint'>

function clusterYaml({ name, engine, recovery, distribution, endpoint }: CommonAnswers, machines: string): string {
  const shared =
    endpoint === undefined
      ? ''
      : `  endpoint: { address: ${endpoint}, managedBy: kube-vip } # the control planes share this address\n`
  // Flux decrypts SOPS files by itself. The other engines need an operator, which is the user's choice.
  const secrets = engine === 'flux' && recovery !== undefined ? ', secrets: { sops: true, separate: true }' : ''
  return `# yaml-language-server: $schema=../../${CLUSTER_SCHEMA_FILE}
apiVersion: slipway.dev/v1alpha1
kind: Cluster
metadata: { name: ${name} }
spec:
  kubernetes:
    distribution: ${distribution}
    version: 1.36 # stays on the running patch release; set an exact version to upgrade
  network:
    pods: 10.244.0.0/16 # must not overlap another network, and cannot be changed later
    services: 10.96.0.0/16
    cni: { kind: flannel }
${shared}${machines}  upgrades: { osPackages: security } # plans include security updates; automatic updates are turned off
  storage: { retainDeleted: 7d } # a volume's data is kept this long after its claim is deleted
  gitops: { engine: ${engine}${secrets} }
${
  recovery === undefined
    ? ''
    : `  backup: { etcd: { recipients: [${recovery.join(', ')}] } } # every 12 hours, encrypted to these age recipients
`
}`
}
