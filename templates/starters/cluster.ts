import { CLUSTER_SCHEMA_FILE } from '../../src/core/layout.ts'

/** What a newcomer is asked before the first file is written; addresses and names of their network. */
export interface StarterAnswers {
  /** DNS label. */
  readonly name: string
  /** Name of the Proxmox connection in `runner.yaml`. */
  readonly connection: string
  /** Proxmox node. */
  readonly node: string
  readonly storage: string
  readonly bridge: string
  /** e.g. `10.4.0.1`. */
  readonly gateway: string
  /** First address of three in a row with its prefix, e.g. `10.4.0.11/24`. */
  readonly firstAddress: string
  /** First VM id of three in a row. */
  readonly firstId: number
  readonly engine: 'flux' | 'argocd' | 'fleet'
  /** age recipients of people: backups are sealed to them. Without any the cluster has none. */
  readonly recovery?: readonly string[]
}

export const STARTER: StarterAnswers = {
  name: 'home',
  connection: 'lab',
  node: 'pve1',
  storage: 'local-lvm',
  bridge: 'vmbr0',
  gateway: '10.4.0.1',
  firstAddress: '10.4.0.11/24',
  firstId: 401,
  engine: 'flux',
}

/** A `cluster.yaml` that plans as it is: one control plane and two workers. */
export function starterCluster(answers: StarterAnswers = STARTER): string {
  const [address = '', prefix = '24'] = answers.firstAddress.split('/')
  const octets = address.split('.')
  const worker = [...octets.slice(0, 3), String(Number(octets[3]) + 1)].join('.')
  return around(
    { ...answers, distribution: 'kubeadm' },
    `  providers:
    pve:
      kind: proxmox
      connection: ${answers.connection} # address and token are only in the runner's runner.yaml
      pool: slipway # the API token's privileges on VMs are limited to this pool
      image: debian-13
      storage: ${answers.storage}
      bridge: ${answers.bridge}
      gateway: ${answers.gateway}
  machines:
    - name: cp-1
      role: control-plane
      provider: pve
      node: ${answers.node}
      id: ${answers.firstId}
      address: ${address}/${prefix}
      cores: 2
      memory: 4GiB
      disk: 40GiB
    - name: w-{1..2} # two machines; id and address count up
      role: worker
      provider: pve
      node: ${answers.node}
      id: ${answers.firstId + 1}..
      address: ${worker}../${prefix}
      cores: 4
      memory: 8GiB
      disk: 60GiB
`,
  )
}

/** A machine that exists, as SSH reaches it. */
export interface StarterHost {
  readonly address: string
  /** root, when absent. */
  readonly user?: string
  /** Type and base64 of the key that it must answer with. */
  readonly hostKey: string
}

export interface HostAnswers extends Pick<StarterAnswers, 'name' | 'engine' | 'recovery'> {
  readonly distribution: 'kubeadm' | 'k3s'
  /** The first becomes the control plane. */
  readonly hosts: readonly StarterHost[]
}

/** A `cluster.yaml` for machines that exist. */
export function starterOnHosts(answers: HostAnswers): string {
  const machines = answers.hosts.map(
    ({ address, user, hostKey }, at) => `    - name: ${at === 0 ? 'cp-1' : `w-${at}`}
      role: ${at === 0 ? 'control-plane' : 'worker'}
      host: ${address}
${
  user === undefined
    ? ''
    : `      user: ${user} # logs in with the runner's key, and may use sudo without a password
`
}      hostKey: ${hostKey}
`,
  )
  return around(
    answers,
    `  machines:
${machines.join('')}`,
  )
}

type Frame = Pick<HostAnswers, 'name' | 'engine' | 'recovery' | 'distribution'>

function around({ name, engine, recovery, distribution }: Frame, machines: string): string {
  return `# yaml-language-server: $schema=../../${CLUSTER_SCHEMA_FILE}
apiVersion: slipway.dev/v1alpha1
kind: Cluster
metadata: { name: ${name} }
spec:
  kubernetes:
    distribution: ${distribution}
    version: 1.36 # keeps the running patch; write an exact one to upgrade
  network:
    pods: 10.244.0.0/16 # must overlap nothing else and cannot change later
    services: 10.96.0.0/16
    cni: { kind: flannel }
${machines}  upgrades: { osPackages: security } # plans include security updates; automatic updates are turned off
  gitops: { engine: ${engine} }
${
  recovery === undefined
    ? ''
    : `  backup: { etcd: { recipients: [${recovery.join(', ')}] } } # every twelve hours; who may open and restore them
`
}`
}
