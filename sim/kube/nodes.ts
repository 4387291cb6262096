import type { KubeApi } from './api.ts'
import type { NodeInfo } from './cluster.ts'
import { setCondition, conditionOf } from './conditions.ts'
import type { Controllers } from './controllers.ts'
import type { Fields, KubeObject } from './object.ts'
import { fields, isRecord, list, put, stamp, text } from './object.ts'

/** @see https://github.com/flannel-io/flannel/blob/master/Documentation/kubernetes.md (annotations) */
export const FLANNEL_BACKEND = 'flannel.alpha.coreos.com/backend-type'
/** DaemonSets whose pod on a node writes the CNI configuration that makes the node Ready. */
const CNI_DAEMON_SETS = new Set(['kube-flannel-ds', 'cilium', 'calico-node'])
/** Simulated time from a CNI pod starting until the kubelet next reads /etc/cni/net.d. */
const CNI_SEEN_MS = 1_000
/** `node-monitor-grace-period` of the controller manager since 1.32. */
const MONITOR_GRACE_MS = 50_000
/** The default toleration of `unreachable` that admission gives to every pod. */
const EVICTION_MS = 300_000
/** The kubelet's hard eviction threshold of 100 MiB. */
const EVICTION_KI = 102_400
const KUBELET_BACK_MS = 3_000
/** The pod range if no subnet is configured. */
const UNMANAGED_PODS = '10.85.0.0/16'

const NOT_READY = 'node.kubernetes.io/not-ready'
const UNREACHABLE = 'node.kubernetes.io/unreachable'
const NO_NETWORK =
  'container runtime network not ready: NetworkReady=false reason:NetworkPluginNotReady message:Network plugin returns error: cni plugin not initialized'

/** Simulator state of a kubelet that is not in its Node object. */
export interface Kubelet {
  info: NodeInfo
  readonly controlPlane: boolean
  readonly uid: string
  running: boolean
  /** Whether the node has a CNI configuration. */
  network: boolean
  /** The kubelet is about to notice its network. */
  looking: boolean
  /** Changes on a power or cluster change, so that a delayed callback can tell whether it is stale. */
  era: number
  readonly podCidr: string
}

export class Nodes {
  readonly #api: KubeApi
  readonly #controllers: Controllers
  readonly kubelets = new Map<string, Kubelet>()
  readonly #podPrefix: string
  /** Without a pod subnet, the controller manager assigns no pod CIDRs and the CNI uses its own. */
  readonly #allocates: boolean
  #podNetworks = 0
  /** Never reused, even though a reinitialized cluster forgets its kubelets. */
  #eras = 0

  constructor(api: KubeApi, controllers: Controllers, podSubnet: string) {
    this.#api = api
    this.#controllers = controllers
    this.#podPrefix = (podSubnet === '' ? UNMANAGED_PODS : podSubnet).split('.').slice(0, 2).join('.')
    this.#allocates = podSubnet !== ''
    controllers.add(() => this.reconcile())
  }

  #kind() {
    return this.#api.kind('v1', 'Node')
  }

  /**
   * Registers a kubelet's node. An existing Node with the same name is taken over, as after a reinstall.
   * @param marked - kubeadm has marked the node as a control plane. NodeRestriction forbids a kubelet to do that
   * itself.
   */
  register(info: NodeInfo, controlPlane: boolean, marked = controlPlane): void {
    const kind = this.#kind()
    const old = this.#api.store.get(kind, undefined, info.name)
    const podCidr = text(old, 'spec', 'podCIDR') ?? `${this.#podPrefix}.${this.#podNetworks++}.0/24`
    const now = stamp(this.#api.clock.now())
    if (old === undefined)
      this.#api.create(kind, undefined, nodeObject(info, marked, this.#allocates ? podCidr : undefined), {
        fieldManager: 'kubelet',
      })
    const created = this.#api.get(kind, undefined, info.name)
    this.kubelets.set(info.name, {
      info,
      controlPlane,
      uid: created.metadata.uid ?? '',
      running: true,
      network: info.ownNetwork !== undefined,
      looking: false,
      era: ++this.#eras,
      podCidr,
    })
    this.#api.mutate(kind, created, (draft) => {
      put(draft, ['status'], { ...fields(draft, 'status'), ...nodeStatus(info) })
      const calm = { lastHeartbeatTime: now }
      setCondition(
        draft,
        {
          type: 'MemoryPressure',
          status: 'False',
          reason: 'KubeletHasSufficientMemory',
          message: 'kubelet has sufficient memory available',
        },
        now,
        calm,
      )
      setCondition(
        draft,
        {
          type: 'DiskPressure',
          status: 'False',
          reason: 'KubeletHasNoDiskPressure',
          message: 'kubelet has no disk pressure',
        },
        now,
        calm,
      )
      setCondition(
        draft,
        {
          type: 'PIDPressure',
          status: 'False',
          reason: 'KubeletHasSufficientPID',
          message: 'kubelet has sufficient PID available',
        },
        now,
        calm,
      )
      setCondition(draft, { type: 'Ready', status: 'False', reason: 'KubeletNotReady', message: NO_NETWORK }, now, calm)
      for (const [type, said] of Object.entries(info.conditions ?? {}))
        setCondition(draft, { type, status: 'True', ...said }, now, calm)
    })
    if (
      this.#api.store.get(this.#api.kind('coordination.k8s.io/v1', 'Lease'), 'kube-node-lease', info.name) === undefined
    )
      this.#api.create(this.#api.kind('coordination.k8s.io/v1', 'Lease'), 'kube-node-lease', {
        metadata: { name: info.name },
        spec: {
          holderIdentity: info.name,
          leaseDurationSeconds: 40,
          renewTime: this.#renewTime(),
        },
      })
  }

  #renewTime(): string {
    return new Date(this.#api.clock.now()).toISOString().replace('Z', '000Z')
  }

  /** A real kubelet renews its Lease every 10 s; the simulated one renews it just before a read. */
  renewLease(name: string): void {
    const kind = this.#api.kind('coordination.k8s.io/v1', 'Lease')
    const lease = this.#api.store.get(kind, 'kube-node-lease', name)
    if (lease === undefined || this.kubelets.get(name)?.running !== true) return
    this.#api.mutate(kind, lease, (draft) => put(draft, ['spec', 'renewTime'], this.#renewTime()))
  }

  /** Attaches the kubelets to the current Node objects, regardless of what created them. */
  adopt(): void {
    for (const [name, kubelet] of this.kubelets) {
      const node = this.#api.store.get(this.#kind(), undefined, name)
      if (node === undefined) continue
      this.kubelets.set(name, { ...kubelet, uid: node.metadata.uid ?? '', era: ++this.#eras, looking: false })
      const { era } = this.kubelets.get(name) ?? kubelet
      if (kubelet.running)
        this.#controllers.after(KUBELET_BACK_MS, () => {
          if (this.kubelets.get(name)?.era === era) this.#setReachable(name, true)
        })
    }
  }

  power(name: string, state: 'running' | 'stopped'): void {
    const kubelet = this.kubelets.get(name)
    if (kubelet === undefined || kubelet.running === (state === 'running')) return
    kubelet.running = state === 'running'
    kubelet.looking = false
    const era = ++this.#eras
    kubelet.era = era
    const still = () => this.kubelets.get(name)?.era === era
    if (kubelet.running) return this.#controllers.after(KUBELET_BACK_MS, () => still() && this.#started(name, kubelet))
    this.#controllers.after(MONITOR_GRACE_MS, () => {
      if (!still()) return
      this.#setReachable(name, false)
      this.#controllers.after(EVICTION_MS, () => still() && this.#evictAll(name))
    })
  }

  /** A kubelet registers its node only at startup, so a deleted Node is recreated then. */
  #started(name: string, { info, controlPlane }: Kubelet): void {
    if (this.#api.store.get(this.#kind(), undefined, name) !== undefined) return this.#setReachable(name, true)
    // A worker's taints are kubelet flags; kubeadm sets those of a control plane itself.
    this.register(controlPlane ? { ...info, taints: [] } : info, controlPlane, false)
  }

  #setReachable(name: string, reachable: boolean): void {
    const node = this.#api.store.get(this.#kind(), undefined, name)
    if (node === undefined) return
    const now = stamp(this.#api.clock.now())
    this.#api.mutate(this.#kind(), node, (draft) => {
      if (reachable) {
        // The machine's address may have changed.
        const { info } = this.kubelets.get(name) ?? {}
        if (info !== undefined) put(draft, ['status', 'addresses'], nodeStatus(info)['addresses'])
        for (const type of ['MemoryPressure', 'DiskPressure', 'PIDPressure'])
          setCondition(
            draft,
            {
              type,
              status: 'False',
              reason: 'KubeletHasSufficientResources',
              message: 'kubelet has sufficient resources',
            },
            now,
            { lastHeartbeatTime: now },
          )
        setCondition(draft, { type: 'Ready', status: 'False', reason: 'KubeletNotReady', message: NO_NETWORK }, now, {
          lastHeartbeatTime: now,
        })
        return setTaints(draft, [UNREACHABLE], [])
      }
      for (const type of ['MemoryPressure', 'DiskPressure', 'PIDPressure', 'Ready'])
        setCondition(
          draft,
          { type, status: 'Unknown', reason: 'NodeStatusUnknown', message: 'Kubelet stopped posting node status.' },
          now,
          { lastHeartbeatTime: now },
        )
      setTaints(
        draft,
        [NOT_READY, UNREACHABLE],
        [
          { effect: 'NoSchedule', key: UNREACHABLE, timeAdded: now },
          { effect: 'NoExecute', key: UNREACHABLE, timeAdded: now },
        ],
      )
    })
    const pods = this.#api.kind('v1', 'Pod')
    if (!reachable)
      for (const pod of this.#api.store.list(pods))
        if (text(pod, 'spec', 'nodeName') === name)
          this.#api.mutate(pods, pod, (draft) =>
            setCondition(draft, { type: 'Ready', status: 'False', reason: 'NodeNotReady', message: '' }, now, {
              lastProbeTime: null,
            }),
          )
  }

  /**
   * The taint manager evicts the pods of an unreachable node. They stay Terminating, because no kubelet confirms it.
   */
  #evictAll(name: string): void {
    const pods = this.#api.kind('v1', 'Pod')
    for (const pod of this.#api.store.list(pods)) {
      if (text(pod, 'spec', 'nodeName') !== name || pod.metadata.deletionTimestamp !== undefined) continue
      if (pod.metadata.ownerReferences?.some(({ kind }) => kind === 'DaemonSet' || kind === 'Node') === true) continue
      this.#api.delete(pods, pod.metadata.namespace, pod.metadata.name)
    }
  }

  setKubeletVersion(name: string, version: string): void {
    const kubelet = this.kubelets.get(name)
    const node = this.#api.store.get(this.#kind(), undefined, name)
    if (kubelet === undefined || node === undefined) return
    kubelet.info = { ...kubelet.info, kubeletVersion: version }
    this.#api.mutate(this.#kind(), node, (draft) =>
      put(draft, ['status', 'nodeInfo', 'kubeletVersion'], withV(version)),
    )
  }

  /** Sets allocatable resources: capacity minus reservations and the eviction threshold. */
  setReserved(name: string, { milliCpu, memoryKi }: { readonly milliCpu: number; readonly memoryKi: number }): void {
    const kubelet = this.kubelets.get(name)
    const node = this.#api.store.get(this.#kind(), undefined, name)
    if (kubelet === undefined || node === undefined) return
    const { cores, memoryMiB } = kubelet.info
    const cpu = cores * 1_000 - milliCpu
    this.#api.mutate(this.#kind(), node, (draft) => {
      put(draft, ['status', 'allocatable', 'cpu'], cpu % 1_000 === 0 ? String(cpu / 1_000) : `${cpu}m`)
      put(draft, ['status', 'allocatable', 'memory'], `${Math.max(0, memoryMiB * 1024 - memoryKi - EVICTION_KI)}Ki`)
    })
  }

  reconcile(): void {
    const kind = this.#kind()
    const pods = this.#api.store.list(this.#api.kind('v1', 'Pod'))
    const now = stamp(this.#api.clock.now())
    for (const [name, kubelet] of this.kubelets) {
      const node = this.#api.store.get(kind, undefined, name)
      if (node === undefined || node.metadata.uid !== kubelet.uid || !kubelet.running) continue
      kubelet.network ||= pods.some((pod) => text(pod, 'spec', 'nodeName') === name && isCniPod(pod))
      if (kubelet.network && !kubelet.looking && conditionOf(node, 'Ready')?.['status'] === 'False') {
        kubelet.looking = true
        const { era } = kubelet
        this.#controllers.after(CNI_SEEN_MS, () => {
          if (this.kubelets.get(name)?.era !== era) return
          kubelet.looking = false
          this.#markReady(name)
        })
      }
      if (conditionOf(node, 'Ready')?.['status'] === 'False' && !taintKeys(node).includes(NOT_READY))
        this.#api.mutate(kind, node, (draft) =>
          setTaints(draft, [], [{ effect: 'NoSchedule', key: NOT_READY, timeAdded: now }]),
        )
    }
  }

  #markReady(name: string): void {
    const node = this.#api.store.get(this.#kind(), undefined, name)
    if (node === undefined || this.kubelets.get(name)?.running !== true) return
    const now = stamp(this.#api.clock.now())
    this.#api.mutate(this.#kind(), node, (draft) => {
      setCondition(
        draft,
        { type: 'Ready', status: 'True', reason: 'KubeletReady', message: 'kubelet is posting ready status' },
        now,
        { lastHeartbeatTime: now },
      )
      setTaints(draft, [NOT_READY], [])
    })
  }
}

const isCniPod = (pod: KubeObject): boolean =>
  text(pod, 'status', 'phase') === 'Running' &&
  pod.metadata.ownerReferences?.some(({ kind, name }) => kind === 'DaemonSet' && CNI_DAEMON_SETS.has(name)) === true

const taintKeys = (node: KubeObject): readonly string[] =>
  list(node, 'spec', 'taints').map((taint) => text(taint, 'key') ?? '')

function setTaints(draft: KubeObject, without: readonly string[], add: readonly Fields[]): void {
  const kept = list(draft, 'spec', 'taints').filter(
    (taint) => isRecord(taint) && !without.includes(text(taint, 'key') ?? ''),
  )
  const taints = [...kept, ...add]
  if (taints.length > 0) put(draft, ['spec', 'taints'], taints)
  else if (isRecord(draft['spec'])) delete draft['spec']['taints']
}

export const withV = (version: string): string => (version.startsWith('v') ? version : `v${version}`)

function nodeObject(info: NodeInfo, controlPlane: boolean, podCidr: string | undefined): Fields {
  return {
    apiVersion: 'v1',
    kind: 'Node',
    metadata: {
      name: info.name,
      annotations: {
        'node.alpha.kubernetes.io/ttl': '0',
        'volumes.kubernetes.io/controller-managed-attach-detach': 'true',
        ...(info.ownNetwork === undefined ? {} : { [FLANNEL_BACKEND]: info.ownNetwork }),
        ...info.annotations,
      },
      labels: {
        'beta.kubernetes.io/arch': 'amd64',
        'beta.kubernetes.io/os': 'linux',
        'kubernetes.io/arch': 'amd64',
        'kubernetes.io/hostname': info.name,
        'kubernetes.io/os': 'linux',
        ...(controlPlane
          ? {
              'node-role.kubernetes.io/control-plane': '',
              'node.kubernetes.io/exclude-from-external-load-balancers': '',
            }
          : {}),
        ...info.labels,
      },
    },
    spec: {
      ...(podCidr === undefined ? {} : { podCIDR: podCidr, podCIDRs: [podCidr] }),
      taints: [...info.taints, { effect: 'NoSchedule', key: NOT_READY }],
    },
    status: nodeStatus(info),
  }
}

function nodeStatus(info: NodeInfo): Fields {
  const memoryKi = info.memoryMiB * 1024
  const size = {
    cpu: String(info.cores),
    'ephemeral-storage': '20511312Ki',
    'hugepages-1Gi': '0',
    'hugepages-2Mi': '0',
    pods: '110',
  }
  return {
    addresses: [
      { address: info.address, type: 'InternalIP' },
      { address: info.name, type: 'Hostname' },
    ],
    allocatable: { ...size, memory: `${Math.max(0, memoryKi - EVICTION_KI)}Ki` },
    capacity: { ...size, memory: `${memoryKi}Ki` },
    daemonEndpoints: { kubeletEndpoint: { Port: 10250 } },
    nodeInfo: {
      architecture: 'amd64',
      bootID: '00000000-0000-4000-8000-000000000000',
      containerRuntimeVersion: info.containerRuntime,
      kernelVersion: '6.1.0-40-cloud-amd64',
      kubeProxyVersion: '',
      kubeletVersion: withV(info.kubeletVersion),
      machineID: machineId(info.name),
      operatingSystem: 'linux',
      osImage: info.osImage,
      systemUUID: machineId(info.name),
    },
  }
}

const machineId = (name: string): string => Buffer.from(name).toString('hex').padEnd(32, '0').slice(0, 32)
