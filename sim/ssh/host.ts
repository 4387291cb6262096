import { createHash } from 'node:crypto'
import { posix } from 'node:path'
import { parse } from 'yaml'
import type { SimClock } from '../clock.ts'
import type { FaultPlan } from '../faults.ts'
import type { KubeCluster, KubeWorld } from '../kube/cluster.ts'
import type { SimLan } from '../lan/lan.ts'
import type { CloudInit, GuestInterface, MachineDisk } from '../machine.ts'
import type { Random } from '../random.ts'
import { hex } from '../random.ts'
import type { BlockDevice } from './block-device.ts'
import { Disk } from './disk.ts'
import type { HostFault } from './fault.ts'
import type { Gpu, NvidiaModule } from './gpu.ts'
import { isExpired, KUBELET_CERTIFICATE } from './kubeadm/kubelet-certificate.ts'
import { KernelSettings } from './kernel-settings.ts'
import { Netfilter } from './netfilter.ts'
import type { Os } from './os.ts'
import type { InstalledPackage } from './package.ts'
import { basePackages } from './package-catalogue.ts'
import type { Login } from './login.ts'
import type { CommandResult, Script } from './script.ts'
import { reservedByFiles } from './reserved.ts'
import type { SimTailnet } from './tailnet.ts'
import type { Unit } from './unit.ts'
import { unit, unitName } from './unit.ts'

/** State shared by all hosts on one simulated network. */
export interface HostWorld {
  readonly lan: SimLan
  readonly kube: KubeWorld
  readonly clock: SimClock
  readonly random: Random
  readonly faults: FaultPlan<HostFault>
  /** Serves a host's curl and apt downloads. */
  fetch(url: string): Promise<{ readonly status: number; readonly body: Uint8Array } | undefined>
  /** The running host with this address. */
  hostAt(address: string): SimHost | undefined
  /** Called with the name and arguments of every process that a host starts. */
  started(argv: readonly string[]): void
  /** The tailnet that `tailscaled` logs in to. */
  readonly tailnet: SimTailnet
}

/** The software that acts on a host's model. It depends on {@link SimHost}, so a host receives it as an argument. */
export interface HostSoftware {
  /** Populates a new disk. */
  install(host: SimHost): void
  /** Runs early in every boot, before any unit starts. */
  boot(host: SimHost): void
  unitStarted(host: SimHost, unit: Unit): void
  unitStopped(host: SimHost, unit: Unit): void
  run(host: SimHost, script: Script & { readonly login: Login }): Promise<CommandResult>
}

export interface HostSpec {
  readonly id: string
  readonly generation: string
  readonly name: string
  readonly os: Os
  readonly cores: number
  readonly memoryMiB: number
  readonly diskGiB: number
  readonly mac: string
  readonly address: string
  readonly prefix: number
  readonly gateway: string
  /** The user who can log in with the keys and use sudo. It can be `root` on a bare-metal host. */
  readonly user: string
  readonly sshKeys: readonly string[]
  readonly nameservers: readonly string[]
  readonly searchDomain?: string
  /** The hypervisor's cloud-init drive. A bare-metal host has none, but its files look as if cloud-init set it up. */
  readonly cloudInit?: CloudInit
  /** Size of a swap partition, listed in /etc/fstab as an installer would. */
  readonly swapMiB?: number
  readonly ids?: { readonly machineId?: string; readonly productUuid?: string }
}

export interface AptLock {
  readonly pid: number
  readonly program: string
  untilMs: number
}

/** A host's membership in a cluster. */
export interface KubeNode {
  readonly cluster: KubeCluster
  readonly nodeName: string
  readonly controlPlane: boolean
  kubeletVersion: string
  certificatesSince: number
  /** Whether etcd and the API server were running at the kubelet's last sync. */
  staticPods: boolean
}

/** Written when cloud-init finishes, on every boot. */
export const CLOUD_INIT_RESULT = '/run/cloud-init/result.json'
/** Empty while a cluster is running, because the simulated cluster holds etcd's data. */
const ETCD_DATABASE = '/var/lib/etcd/member/snap/db'
const CNI_FOLDER = '/etc/cni/net.d'
/** `RestartSec` of containerd's unit. */
const RESTART_MS = 5_000

/** An entry in a host's change log, e.g. `apt-get install containerd.io`. */
export interface Mutation {
  readonly what: string
  readonly atMs: number
}

/** Size of a host's change log. An end-to-end test makes a few hundred changes. */
const MAX_MUTATIONS = 10_000

/** A simulated Debian or Ubuntu host: disk, packages, units and kernel, without real processes. */
export class SimHost {
  readonly spec: HostSpec
  readonly world: HostWorld
  readonly disk: Disk
  readonly packages = new Map<string, InstalledPackage>()
  /** Repository URLs whose package lists `apt-get update` has fetched. */
  readonly lists = new Set<string>()
  /** Repository URLs, as the sources spell them, whose server this host cannot resolve. */
  readonly unreachableArchives = new Set<string>()
  readonly units = new Map<string, Unit>()
  readonly modules = new Set<string>()
  readonly images = new Set<string>()
  /** Names of static pod containers that were stopped and then restarted by the kubelet. */
  readonly stoppedContainers: string[] = []
  readonly kernel: KernelSettings
  readonly mutations: Mutation[] = []
  /** Ports in use by something outside the model, typically set by a test. */
  readonly foreignPorts = new Set<number>()
  hostname: string
  swapOn = false
  bootId = ''
  bootedAt = 0
  node: KubeNode | undefined
  aptLock: AptLock | undefined
  /** True if a power loss left packages half-configured; dpkg then requires `--configure -a`. */
  dpkgInterrupted = false
  clockSynchronized = true
  timezone = 'Etc/UTC'
  firewall = { active: false, rules: [] as string[], forwardAccept: false }
  links = new Set<string>()
  /** Addresses with prefix length 32 that were added to eth0 since the last boot. */
  readonly virtualIps = new Set<string>()
  readonly netfilter = new Netfilter()
  /** Additional disks, in the order in which they were attached. */
  devices: readonly BlockDevice[] = []
  /** A change to the GPUs or to Secure Boot takes effect at the next boot. */
  gpus: readonly Gpu[] = []
  secureBoot = false
  /** Ubuntu has no prebuilt NVIDIA modules for the running kernel. */
  kernelNeedsDkms = false
  nvidiaModule: NvidiaModule | undefined
  /** Resolves when the last slow unit has started or failed. */
  started: Promise<void> = Promise.resolve()
  /** Requests a reboot or power-off. Set by `simHosts`. */
  power: { reboot(): void; off(): void } = { reboot: () => undefined, off: () => undefined }
  /** Manifests of static pods as the kubelet last read them. */
  readonly #manifests = new Map<string, string>()
  readonly #software: HostSoftware
  #pid = 300
  #powerLost = new AbortController()

  constructor(spec: HostSpec, world: HostWorld, software: HostSoftware) {
    this.spec = spec
    this.world = world
    this.#software = software
    this.hostname = spec.name
    this.disk = new Disk(() => world.clock.now(), spec.diskGiB * 2 ** 30 * 0.9)
    this.kernel = new KernelSettings()
    for (const [name, version] of basePackages(spec.os))
      this.packages.set(name, { name, version, held: false, auto: true })
    for (const made of baseUnits(spec)) this.units.set(made.name, made)
    software.install(this)
  }

  get clock(): SimClock {
    return this.world.clock
  }

  /** Aborted on power loss, which stops everything that is running. */
  get powerSignal(): AbortSignal {
    return this.#powerLost.signal
  }

  get cloudInitDone(): boolean {
    return this.disk.text(CLOUD_INIT_RESULT) !== undefined
  }

  newUuid(): string {
    return [8, 4, 4, 4, 12].map((length) => hex(this.world.random, length)).join('-')
  }

  nextPid(): number {
    this.#pid += 1
    return this.#pid
  }

  /** Called at boot: recreates /proc and /run, and starts the enabled units. */
  booted(): void {
    this.bootId = this.newUuid()
    this.bootedAt = this.clock.now()
    this.#powerLost = new AbortController()
    this.modules.clear()
    this.links.clear()
    this.virtualIps.clear()
    this.netfilter.clear()
    this.aptLock = undefined
    this.kernel.reset()
    this.#software.boot(this)
    for (const name of this.configuredModules()) this.loadModule(name)
    this.applySysctlFiles()
    for (const { path } of this.fstab()) this.mount(path)
    // If /etc/fstab lists no swap, systemd-gpt-auto-generator finds the partition by its type.
    this.swapOn = this.spec.swapMiB !== undefined && !this.masked('swap.target')
    for (const at of this.units.values()) {
      at.active = false
      at.failed = false
      at.restarts = 0
      if (at.enabled && !at.masked) this.startUnit(at)
    }
  }

  stopped(): void {
    this.#powerLost.abort()
    for (const device of this.devices) this.unmount(device)
    for (const at of this.units.values()) if (at.active) this.stopUnit(at)
  }

  /** Attaches, detaches and resizes disks. Disks that stay attached retain their data. */
  plug(disks: readonly MachineDisk[]): void {
    const stays = ({ disk }: BlockDevice): boolean => disks.some(({ id }) => id === disk.id)
    for (const device of this.devices) if (!stays(device)) this.unmount(device)
    const kept = this.devices.filter(stays)
    const letters = Array.from('bcdefghijklmnop')
    for (const disk of disks) {
      const known = kept.find((device) => device.disk.id === disk.id)
      const names = kept.map(({ name }) => name)
      const name = letters.map((letter) => `sd${letter}`).find((one) => !names.includes(one))
      if (known !== undefined) known.disk = disk
      else if (name !== undefined) kept.push({ name, disk })
    }
    this.devices = kept
  }

  /** The /etc/fstab entries by UUID, other than the root disk. */
  fstab(): readonly { readonly uuid: string; readonly path: string }[] {
    const lines = (this.disk.text('/etc/fstab') ?? '').matchAll(/^UUID=(\S+)\s+(\/\S+)\s/gm)
    return [...lines].map(([, uuid = '', path = '']) => ({ uuid, path }))
  }

  /** Returns false unless /etc/fstab lists an attached disk for the path. */
  mount(path: string): boolean {
    const entry = this.fstab().find((one) => one.path === path)
    const device = this.devices.find(({ content }) => content !== undefined && content.uuid === entry?.uuid)
    const below = this.disk.find(path)
    if (device?.content?.files === undefined || below === undefined) return false
    if (device.mounted !== undefined) return device.mounted.path === path
    device.mounted = { path, below }
    this.disk.dir(posix.dirname(path)).children.set(posix.basename(path), device.content.files)
    return true
  }

  unmount(device: BlockDevice): void {
    const { mounted } = device
    if (mounted === undefined) return
    this.disk.dir(posix.dirname(mounted.path)).children.set(posix.basename(mounted.path), mounted.below)
    delete device.mounted
  }

  masked(name: string): boolean {
    return this.units.get(name)?.masked === true
  }

  configuredModules(): string[] {
    return this.disk
      .names('/etc/modules-load.d')
      .filter((name) => name.endsWith('.conf'))
      .flatMap((name) => (this.disk.text(`/etc/modules-load.d/${name}`) ?? '').split('\n'))
      .map((line) => line.replace(/[#;].*/, '').trim())
      .filter((line) => line !== '')
  }

  hasModule(name: string): boolean {
    return KERNEL_MODULES.has(name.replaceAll('-', '_'))
  }

  /** False when the kernel has no such module. */
  loadModule(name: string): boolean {
    const known = this.hasModule(name)
    if (known && !this.modules.has(name.replaceAll('-', '_'))) {
      this.modules.add(name.replaceAll('-', '_'))
      this.kernel.moduleLoaded(this.disk, name.replaceAll('-', '_'))
    }
    return known
  }

  /** Applies every sysctl file as `sysctl --system` does, and returns its output. */
  applySysctlFiles(): { readonly stdout: string; readonly stderr: string } {
    let heads = ''
    let stdout = ''
    let stderr = ''
    const files = ['/usr/lib/sysctl.d', '/etc/sysctl.d']
      .flatMap((dir) => this.disk.names(dir).map((name) => ({ name, path: `${dir}/${name}` })))
      .filter(({ name }) => name.endsWith('.conf'))
      .toSorted((a, b) => (a.name < b.name ? -1 : 1))
    const paths = [...files.map(({ path }) => path), '/etc/sysctl.conf']
    for (const path of paths) {
      const text = this.disk.text(path)
      if (text === undefined) continue
      heads += `* Applying ${path} ...\n`
      const applied = this.applySysctls(text)
      stdout += applied.stdout
      stderr += applied.stderr
    }
    return { stdout: heads + stdout, stderr }
  }

  applySysctls(text: string): { readonly stdout: string; readonly stderr: string } {
    let stdout = ''
    let stderr = ''
    for (const line of text.split('\n')) {
      const set = /^\s*-?\s*([^#;=\s]+)\s*=\s*(.*?)\s*$/.exec(line)
      if (set === null) continue
      const key = set[1]!.replaceAll('/', '.')
      if (this.kernel.set(this.disk, key, set[2]!)) stdout += `${key} = ${set[2]}\n`
      else stderr += `sysctl: cannot stat /proc/sys/${key.replaceAll('.', '/')}: No such file or directory\n`
    }
    return { stdout, stderr }
  }

  unit(word: string): Unit | undefined {
    return this.units.get(unitName(word))
  }

  addUnit(name: string, enabled: boolean, exec?: string): Unit {
    const there = this.units.get(name)
    if (there !== undefined) return there
    const made = unit(name, { enabled, ...(exec === undefined ? {} : { exec }) })
    this.units.set(name, made)
    return made
  }

  startUnit(at: Unit): void {
    at.failed = false
    at.active = true
    at.activeSince = this.clock.now()
    at.mainPid = at.oneShot ? 0 : this.nextPid()
    if (at.name === 'containerd.service' || at.name === 'crio.service') this.#runtimeStarted(at)
    if (at.name === 'kubelet.service') this.#kubeletStarted(at)
    delete at.journal
    this.#software.unitStarted(this, at)
    if (at.name === 'systemd-modules-load.service') for (const name of this.configuredModules()) this.loadModule(name)
    if (at.name === 'systemd-sysctl.service') this.applySysctlFiles()
  }

  stopUnit(at: Unit): void {
    at.active = false
    at.failed = false
    at.mainPid = 0
    if (at.name === 'containerd.service') this.disk.remove('/run/containerd/containerd.sock')
    if (at.name === 'crio.service') this.disk.remove('/run/crio/crio.sock')
    this.#software.unitStopped(this, at)
    if (at.name === 'kubelet.service' && this.node !== undefined)
      this.node.cluster.kubelet(this.node.nodeName, 'stopped')
  }

  #runtimeStarted(at: Unit): void {
    const config = this.disk.text('/etc/containerd/config.toml') ?? ''
    if (at.name === 'containerd.service' && /^\s*version\s*=\s*1\b/m.test(config)) {
      at.active = false
      at.failed = true
      return
    }
    this.disk.dir(CNI_FOLDER)
    this.disk.put(at.name === 'crio.service' ? '/run/crio/crio.sock' : '/run/containerd/containerd.sock', '', 0o660)
  }

  /** Without its configuration or with swap on, the kubelet exits immediately and crash-loops. */
  #kubeletStarted(at: Unit): void {
    if (!this.kubeletHealthy()) {
      at.restarts += 1
      at.mainPid = 0
      return
    }
    if (this.node === undefined) return
    const installed = this.packages.get('kubelet')?.version.split('-')[0]
    if (installed !== undefined && this.node.kubeletVersion !== `v${installed}`) {
      this.node.kubeletVersion = `v${installed}`
      this.node.cluster.kubeletVersion(this.node.nodeName, this.node.kubeletVersion)
    }
    this.node.cluster.kubelet(this.node.nodeName, 'running')
    this.node.cluster.setReserved(this.node.nodeName, reservedByFiles(this.disk))
  }

  kubeletHealthy(): boolean {
    const at = this.units.get('kubelet.service')
    return (
      at?.active === true &&
      this.disk.find('/var/lib/kubelet/config.yaml') !== undefined &&
      this.disk.find('/etc/kubernetes/kubelet.conf') !== undefined &&
      !isExpired(this.disk.text(KUBELET_CERTIFICATE), this.clock.now()) &&
      !this.swapOn &&
      this.runtimeSocket() !== undefined
    )
  }

  /** containerd exits if its CNI directory is removed, and systemd restarts it. */
  syncRuntime(): void {
    const at = this.units.get('containerd.service')
    if (at?.active !== true || this.disk.find(CNI_FOLDER) !== undefined) return
    this.stopUnit(at)
    void this.clock.work(RESTART_MS).then(() => {
      if (!at.active && this.disk.find(CNI_FOLDER) === undefined) this.startUnit(at)
    })
  }

  /**
   * Syncs static pods with their manifests. Without the etcd or API server manifest, a control plane stops responding.
   * If etcd starts on a restored database, the cluster continues from that snapshot.
   */
  syncStaticPods(): void {
    const { node } = this
    if (node?.controlPlane !== true || !this.kubeletHealthy()) return
    const wanted = ['etcd', 'kube-apiserver'].every(
      (pod) => this.disk.find(`/etc/kubernetes/manifests/${pod}.yaml`) !== undefined,
    )
    this.#restartChanged(node)
    const kubeVip = this.disk.text('/etc/kubernetes/manifests/kube-vip.yaml') ?? ''
    node.cluster.virtualIps(node.nodeName, /name: address\s+value: "?([\d.,]+)/.exec(kubeVip)?.[1]?.split(',') ?? [])
    const [pem, keyPem] = ['crt', 'key'].map((part) => this.disk.text(`/etc/kubernetes/pki/apiserver.${part}`))
    if (pem !== undefined && keyPem !== undefined) node.cluster.reloadServing(node.nodeName, pem, keyPem)
    if (wanted === node.staticPods) return
    node.staticPods = wanted
    const database = this.disk.text(ETCD_DATABASE) ?? ''
    if (wanted && database !== '') {
      node.cluster.loadEtcd(database)
      this.disk.put(ETCD_DATABASE, '', 0o600)
    }
    node.cluster.staticPods(node.nodeName, wanted ? 'running' : 'stopped')
  }

  /** Restarts static pods whose manifest changed, and updates their annotations. */
  #restartChanged(node: KubeNode): void {
    const annotations = new Map<string, Readonly<Record<string, string>>>()
    for (const pod of ['etcd', 'kube-apiserver', 'kube-controller-manager', 'kube-scheduler']) {
      const text = this.disk.text(`/etc/kubernetes/manifests/${pod}.yaml`)
      if (text === undefined || text === this.#manifests.get(pod)) continue
      this.#manifests.set(pod, text)
      const parsed = parse(text) as { readonly metadata?: { readonly annotations?: Readonly<Record<string, string>> } }
      if (parsed.metadata?.annotations !== undefined) annotations.set(pod, parsed.metadata.annotations)
    }
    if (annotations.size > 0) node.cluster.restarted(node.nodeName, annotations)
  }

  /** Sockets of the running container runtimes, as kubeadm detects them. */
  runtimeSockets(): string[] {
    const found: string[] = []
    if (this.unit('containerd')?.active === true) found.push('unix:///var/run/containerd/containerd.sock')
    if (this.unit('crio')?.active === true) found.push('unix:///var/run/crio/crio.sock')
    return found
  }

  runtimeSocket(): string | undefined {
    return this.runtimeSockets()[0]
  }

  /** Ports with a listener, lowest first. */
  ports(): number[] {
    const found = new Set(this.foreignPorts)
    if (this.unit('ssh')?.active === true) found.add(22)
    if (this.kubeletHealthy()) {
      found.add(10250)
      if (this.node !== undefined) found.add(10256)
      const ports: Record<string, number[]> = {
        'kube-apiserver': [6443],
        'kube-controller-manager': [10257],
        'kube-scheduler': [10259],
        etcd: [2379, 2380],
      }
      for (const [pod, taken] of Object.entries(ports))
        if (this.node?.controlPlane === true && this.disk.find(`/etc/kubernetes/manifests/${pod}.yaml`) !== undefined)
          for (const port of taken) found.add(port)
    }
    return [...found].toSorted((a, b) => a - b)
  }

  mutated(what: string): void {
    if (this.mutations.length < MAX_MUTATIONS) this.mutations.push({ what, atMs: this.clock.now() })
  }

  login(name: string): Login | undefined {
    const line = (this.disk.text('/etc/passwd') ?? '').split('\n').find((entry) => entry.startsWith(`${name}:`))
    if (line === undefined) return undefined
    const fields = line.split(':')
    return { name, uid: Number(fields[2]), gid: Number(fields[3]), home: fields[5] ?? '/' }
  }

  get root(): Login {
    return { name: 'root', uid: 0, gid: 0, home: '/root' }
  }

  run(start: Script): Promise<CommandResult> {
    return this.#software.run(this, { login: this.root, ...start })
  }

  interfaces(): GuestInterface[] {
    const { address, prefix, mac } = this.spec
    return [
      { name: 'lo', mac: '00:00:00:00:00:00', addresses: [{ address: '127.0.0.1', prefix: 8, family: 'ipv4' }] },
      { name: 'eth0', mac, addresses: [{ address, prefix, family: 'ipv4' }] },
    ]
  }

  machineUuid(): string {
    const digest = createHash('sha256').update(`${this.spec.id}/${this.spec.generation}`).digest('hex')
    return `${digest.slice(0, 8)}-${digest.slice(8, 12)}-4${digest.slice(13, 16)}-a${digest.slice(17, 20)}-${digest.slice(20, 32)}`
  }
}

/** Modules of the cloud kernels that Slipway may load. */
const KERNEL_MODULES: ReadonlySet<string> = new Set([
  'overlay',
  'br_netfilter',
  'nf_conntrack',
  'ip_vs',
  'ip_vs_rr',
  'ip_vs_wrr',
  'ip_vs_sh',
  'ip_tables',
  'iptable_nat',
  'ip6_tables',
  'nf_tables',
  'vxlan',
  'ipip',
  'wireguard',
  'ceph',
  'rbd',
  'nbd',
  'dm_crypt',
  'iscsi_tcp',
  'nfs',
  'xt_socket',
  'sch_fq',
])

function baseUnits(spec: HostSpec): Unit[] {
  const oneShots = ['systemd-modules-load', 'systemd-sysctl', 'systemd-remount-fs']
  return [
    unit('ssh.service', { exec: '/usr/sbin/sshd -D' }),
    unit('cron.service', { exec: '/usr/sbin/cron -f' }),
    unit('dbus.service', { exec: '/usr/bin/dbus-daemon --system' }),
    unit('systemd-journald.service', { exec: '/lib/systemd/systemd-journald' }),
    unit('systemd-logind.service', { exec: '/lib/systemd/systemd-logind' }),
    unit('systemd-networkd.service', { exec: '/lib/systemd/systemd-networkd' }),
    unit('systemd-resolved.service', { exec: '/lib/systemd/systemd-resolved' }),
    unit('systemd-timesyncd.service', { exec: '/lib/systemd/systemd-timesyncd' }),
    ...oneShots.map((name) => unit(`${name}.service`, { oneShot: true })),
    unit('multi-user.target', { oneShot: true }),
    unit('swap.target', { oneShot: true }),
    unit('apt-daily.timer', { oneShot: true }),
    unit('apt-daily-upgrade.timer', { oneShot: true }),
    unit('apt-daily.service', { enabled: false, oneShot: true }),
    unit('apt-daily-upgrade.service', { enabled: false, oneShot: true }),
    unit('unattended-upgrades.service', { enabled: spec.os.id === 'ubuntu' }),
    ...(spec.cloudInit === undefined ? [] : [unit('cloud-final.service', { oneShot: true })]),
    ...(spec.os.id === 'ubuntu'
      ? [unit('ufw.service', { oneShot: true }), unit('multipathd.service'), unit('snapd.service')]
      : []),
  ]
}
