import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { get } from 'node:http'
import { join } from 'node:path'
import type { LabNetwork } from '../network.ts'
import { runCommand } from '../command.ts'
import type { LocalApi } from './local-api.ts'
import { startProcess, type LocalProcess } from './local-process.ts'
import { containerEnvironment, expandVariables, imageName, type Container, type Pod } from './pod.ts'
import { podVolumes, type PodVolumes } from './pod-volumes.ts'

const POLL_INTERVAL_MS = 300
/** A real kubelet takes up to a minute to update a mounted Secret. */
const REFRESH_MS = 2_000
const PROBE_MS = 2_000
/** A container is not restarted after this many starts. */
const MAX_STARTS = 20
const START_AGAIN_MS = 1_000
/** Host number of the first pod address. */
const FIRST_POD = 20

/** The contents of an image, as binaries on the host. */
export interface LocalImage {
  /** Directory with the binaries, mounted at `/usr/local/bin` in the container. */
  readonly programs: string
  readonly entrypoint?: readonly string[]
  readonly environment?: Readonly<Record<string, string>>
}

/**
 * A node that needs no images: containers run as host processes, and each pod has its own network, mounts, volumes and
 * service account. Containers with unknown images are reported as running but not started.
 */
export interface ProcessNode extends AsyncDisposable {
  /** Containers that are reported as running but were not started: `NAMESPACE/POD CONTAINER`. */
  readonly skippedContainers: ReadonlySet<string>
  /** Recent logs of the pods whose name has this prefix. */
  logs(pod: string): string
}

export interface ProcessNodeOptions {
  readonly name: string
  readonly labels?: Readonly<Record<string, string>>
  readonly api: LocalApi
  readonly network: LabNetwork
  readonly folder: string
  /** Images by the last segment of their name. */
  readonly images: Readonly<Record<string, LocalImage>>
}

interface Running extends AsyncDisposable {
  readonly pod: Pod
  tick(): Promise<void>
  told(): string
}

export async function openProcessNode(options: ProcessNodeOptions): Promise<ProcessNode> {
  const { api, name, network } = options
  const skippedContainers = new Set<string>()
  const pods = new Map<string, Running>()
  let number = FIRST_POD
  const closing = new AbortController()

  await must(api, 'POST', '/api/v1/nodes', {
    apiVersion: 'v1',
    kind: 'Node',
    metadata: { name, labels: { ...options.labels, 'kubernetes.io/hostname': name, 'kubernetes.io/os': 'linux' } },
  })
  // A new node is tainted until it reports Ready.
  await must(api, 'PATCH', `/api/v1/nodes/${name}`, { spec: { taints: null } }, MERGE)
  await must(api, 'PATCH', `/api/v1/nodes/${name}/status`, { status: nodeStatus(network.gateway) }, MERGE)
  network.names.set('kubernetes.default.svc', api.host).set('kubernetes.default.svc.cluster.local', api.host)

  async function look(): Promise<void> {
    const { body } = await api.call('GET', '/api/v1/pods')
    const now = new Map(((body['items'] ?? []) as readonly Pod[]).map((pod) => [pod.metadata.uid, pod]))
    for (const [uid, running] of pods) {
      const pod = now.get(uid)
      if (pod !== undefined && pod.metadata.deletionTimestamp === undefined) continue
      pods.delete(uid)
      await running[Symbol.asyncDispose]()
      if (pod !== undefined) await api.call('DELETE', `${urlOf(pod)}?gracePeriodSeconds=0`)
    }
    for (const [uid, pod] of now) {
      if (pods.has(uid)) continue
      const { deletionTimestamp } = pod.metadata
      if (deletionTimestamp !== undefined) await api.call('DELETE', `${urlOf(pod)}?gracePeriodSeconds=0`)
      else if (!['Succeeded', 'Failed'].includes(pod.status?.phase ?? ''))
        pods.set(uid, await runPod(pod, number++, options, skippedContainers))
    }
    await Promise.all([...pods.values()].map((running) => running.tick()))
  }

  const loop = (async (): Promise<void> => {
    while (!closing.signal.aborted) {
      // Retry if the API is briefly unavailable.
      await look().catch((error: unknown) => {
        if (!closing.signal.aborted)
          writeFileSync(join(options.folder, 'node.log'), `${String(error)}\n`, { flag: 'a' })
      })
      await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL_MS))
    }
  })()
  return {
    skippedContainers,
    logs: (start) =>
      [...pods.values()]
        .filter(({ pod }) => pod.metadata.name.startsWith(start))
        .map((running) => running.told())
        .join('\n'),
    async [Symbol.asyncDispose]() {
      closing.abort()
      await loop
      await Promise.all([...pods.values()].map((running) => running[Symbol.asyncDispose]()))
    },
  }
}

const MERGE = 'application/merge-patch+json'

async function must(api: LocalApi, method: string, path: string, body: unknown, type?: string): Promise<void> {
  const answer = await api.call(method, path, body, type)
  if (answer.status >= 300) throw new Error(`${method} ${path}: ${answer.status} ${JSON.stringify(answer.body)}`)
}

function nodeStatus(address: string): object {
  const resources = { cpu: '8', memory: '32Gi', pods: '250', 'ephemeral-storage': '100Gi' }
  const now = new Date().toISOString()
  return {
    capacity: resources,
    allocatable: resources,
    addresses: [{ type: 'InternalIP', address }],
    conditions: [
      {
        type: 'Ready',
        status: 'True',
        reason: 'Lab',
        message: 'containers are processes of this machine',
        lastHeartbeatTime: now,
        lastTransitionTime: now,
      },
    ],
  }
}

function urlOf({ metadata }: Pod): string {
  return `/api/v1/namespaces/${metadata.namespace}/pods/${metadata.name}`
}

/** Binds a pod to the node, assigns an address and starts it. Its `tick` handles everything after that. */
async function runPod(
  pod: Pod,
  number: number,
  { api, name, network, folder, images }: ProcessNodeOptions,
  skippedContainers: Set<string>,
): Promise<Running> {
  const { namespace } = pod.metadata
  const parts = new AsyncDisposableStack()
  const own = join(folder, `${pod.metadata.name}-${number}`)
  mkdirSync(own, { recursive: true })
  parts.defer(() => rmSync(join(own, 'root'), { recursive: true, force: true }))
  const address = network.address(number)
  const { net, remove } = await podNetwork(network, number)
  parts.defer(remove)
  if (pod.spec.nodeName === undefined)
    await must(api, 'POST', `${urlOf(pod)}/binding`, {
      apiVersion: 'v1',
      kind: 'Binding',
      metadata: { name: pod.metadata.name },
      target: { apiVersion: 'v1', kind: 'Node', name },
    })
  const started = new Map<string, { process: LocalProcess; starts: number; at: number }>()
  const said: string[] = []
  let volumes: PodVolumes | undefined
  let initialised = false
  let refreshed = 0
  let shown = ''

  async function keyOf(kind: string, object: string, key: string): Promise<string | undefined> {
    const { body } = await api.call('GET', `/api/v1/namespaces/${namespace}/${kind}/${object}`)
    const value = ((body['data'] ?? {}) as Readonly<Record<string, string>>)[key]
    return value === undefined || kind === 'configmaps' ? value : Buffer.from(value, 'base64').toString('utf8')
  }

  async function start(container: Container, image: LocalImage, filled: PodVolumes): Promise<LocalProcess> {
    const environment = {
      ...(await containerEnvironment(pod, container, address, keyOf)),
      PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
      HOME: '/root',
      ...image.environment,
      HOSTNAME: pod.metadata.name,
      KUBERNETES_SERVICE_HOST: api.host,
      KUBERNETES_SERVICE_PORT: String(api.port),
    }
    const command = [...(container.command ?? image.entrypoint ?? []), ...(container.args ?? [])].map((word) =>
      expandVariables(word, environment),
    )
    const root = join(own, `root-${container.name}`)
    for (const part of ['changes', 'work', 'root']) mkdirSync(join(root, part), { recursive: true })
    writeFileSync(
      join(root, 'resolv.conf'),
      `nameserver ${network.gateway}\nsearch ${namespace}.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5\n`,
    )
    const mounts = (container.volumeMounts ?? []).flatMap(({ name: volume, mountPath, subPath }) => [
      join(filled.folder(volume), subPath ?? ''),
      // On Debian, /var/run is a symlink to /run.
      mountPath.replace(/^\/var\/run\//, '/run/'),
    ])
    return startProcess(
      container.name,
      [
        ...`nsenter --net=/run/netns/${net} ${OWN_SPACES} bash -c`.split(' '),
        CONTAINER,
        'container',
        String(mounts.length / 2),
        ...mounts,
        ...command,
      ],
      {
        folder: own,
        killed: true,
        env: {
          ...environment,
          LAB_ROOT: root,
          LAB_PROGRAMS: image.programs,
          LAB_FOLDER: container.workingDir ?? '/',
        },
      },
    )
  }

  /** Returns a container's state, starting or restarting it if needed. */
  async function stateOf(container: Container, again: boolean): Promise<'running' | 'ready' | number> {
    const image = images[imageName(container.image)]
    if (image === undefined) {
      skippedContainers.add(`${namespace}/${pod.metadata.name} ${container.name}`)
      return 'ready'
    }
    const known = started.get(container.name)
    const exit = known?.process.exit()
    const due =
      known === undefined ||
      (exit !== undefined &&
        again &&
        known.starts < MAX_STARTS &&
        Date.now() - known.at > START_AGAIN_MS * Math.min(known.starts, 10))
    if (due) {
      const process = await start(container, image, volumes!).catch((error: unknown) => {
        // Like a kubelet, retry: a Secret that the environment references may be created later.
        said.push(String(error))
      })
      if (process === undefined) return 'running'
      started.set(container.name, { process, starts: (known?.starts ?? 0) + 1, at: Date.now() })
      return 'running'
    }
    if (exit !== undefined) return exit
    return (await isReady(container, address)) ? 'ready' : 'running'
  }

  async function tick(): Promise<void> {
    try {
      volumes ??= await podVolumes(pod, own, api, address)
    } catch (error) {
      // Like a kubelet, retry: a volume's source may be created later.
      said.push(String(error))
      return
    }
    if (Date.now() - refreshed > REFRESH_MS) {
      refreshed = Date.now()
      await volumes.refresh()
      await serviceNames(pod, address, net, { api, network })
    }
    const policy = pod.spec.restartPolicy ?? 'Always'
    if (!initialised) {
      for (const container of pod.spec.initContainers ?? []) {
        const state = await stateOf(container, policy !== 'Never')
        if (state === 0 || (state === 'ready' && images[imageName(container.image)] === undefined)) continue
        await show(typeof state === 'number' && policy === 'Never' ? 'Failed' : 'Pending', new Map())
        return
      }
      initialised = true
    }
    const states = new Map<string, 'running' | 'ready' | number>()
    for (const container of pod.spec.containers)
      states.set(container.name, await stateOf(container, policy === 'Always'))
    const exits = [...states.values()].filter((state) => typeof state === 'number')
    const over = policy !== 'Always' && exits.length === states.size
    await show(over ? (exits.every((exit) => exit === 0) ? 'Succeeded' : 'Failed') : 'Running', states)
  }

  async function show(phase: string, states: ReadonlyMap<string, 'running' | 'ready' | number>): Promise<void> {
    const ready = phase === 'Running' && [...states.values()].every((state) => state === 'ready')
    const key = `${phase} ${JSON.stringify([...states])} ${[...started.values()].map(({ starts }) => starts).join()}`
    if (key === shown) return
    const now = new Date().toISOString()
    const condition = (type: string, holds: boolean) => ({
      type,
      status: holds ? 'True' : 'False',
      lastTransitionTime: now,
    })
    const status = {
      phase,
      podIP: address,
      podIPs: [{ ip: address }],
      hostIP: network.gateway,
      startTime: now,
      conditions: [
        condition('PodScheduled', true),
        condition('Initialized', initialised),
        condition('ContainersReady', ready),
        condition('Ready', ready),
      ],
      containerStatuses: pod.spec.containers.map((container) =>
        statusOf(container, states.get(container.name), started.get(container.name), now),
      ),
      initContainerStatuses: (pod.spec.initContainers ?? []).map((container) =>
        statusOf(
          container,
          initialised ? 0 : started.get(container.name)?.process.exit(),
          started.get(container.name),
          now,
        ),
      ),
    }
    const { status: answer } = await api.call('PATCH', `${urlOf(pod)}/status`, { status }, MERGE)
    if (answer < 300) shown = key
  }

  parts.defer(async () => {
    await Promise.all([...started.values()].map(({ process }) => process[Symbol.asyncDispose]()))
  })
  return {
    pod,
    tick,
    told: () =>
      [...said.slice(-3), ...[...started.values()].map(({ process }) => `${process.name}: ${process.logs()}`)].join(
        '\n',
      ),
    [Symbol.asyncDispose]: () => parts.disposeAsync(),
  }
}

function statusOf(
  { name, image }: Container,
  state: 'running' | 'ready' | number | undefined,
  known: { readonly process: LocalProcess; readonly starts: number } | undefined,
  now: string,
): object {
  const ended = typeof state === 'number'
  return {
    name,
    image,
    imageID: image,
    ready: state === 'ready' || state === 0,
    started: state !== undefined,
    restartCount: Math.max(0, (known?.starts ?? 1) - 1),
    state: ended
      ? {
          terminated: {
            exitCode: state,
            reason: state === 0 ? 'Completed' : 'Error',
            message: state === 0 ? '' : (known?.process.logs() ?? ''),
            startedAt: now,
            finishedAt: now,
          },
        }
      : state === undefined
        ? { waiting: { reason: 'PodInitializing' } }
        : { running: { startedAt: now } },
  }
}

function isReady({ readinessProbe, ports }: Container, host: string): Promise<boolean> {
  const probe = readinessProbe?.httpGet
  if (probe === undefined) return Promise.resolve(true)
  const port =
    typeof probe.port === 'number'
      ? probe.port
      : (ports?.find(({ name }) => name === probe.port)?.containerPort ?? Number(probe.port))
  return new Promise((resolve) => {
    const sent = get({ host, port, path: probe.path ?? '/', timeout: PROBE_MS }, (response) => {
      response.resume()
      resolve((response.statusCode ?? 500) < 400)
    })
    sent.on('timeout', () => sent.destroy())
    sent.on('error', () => resolve(false))
  })
}

/** Creates a network namespace attached to the lab's bridge. */
async function podNetwork(
  network: LabNetwork,
  number: number,
): Promise<{ readonly net: string; readonly remove: () => Promise<void> }> {
  const net = `${network.bridge}-pod${number}`
  const outer = `${network.bridge}p${number}`
  const ip = (words: string): Promise<string> => runCommand('ip', ...words.split(' '))
  await ip(`netns add ${net}`)
  await ip(`link add ${outer} type veth peer name eth0 netns ${net}`)
  await ip(`link set ${outer} master ${network.bridge} up`)
  await ip(`-n ${net} address add ${network.address(number)}/24 dev eth0`)
  for (const device of ['lo', 'eth0']) await ip(`-n ${net} link set ${device} up`)
  await ip(`-n ${net} route add default via ${network.gateway}`)
  return {
    net,
    async remove() {
      await ip(`netns delete ${net}`)
    },
  }
}

interface Service {
  readonly metadata: { readonly name: string }
  readonly spec: {
    readonly selector?: Readonly<Record<string, string>>
    readonly ports?: readonly { readonly port: number; readonly targetPort?: number | string }[]
  }
}

/**
 * There are no ClusterIPs: the names of Services that select a pod resolve to the pod's address, and differing ports
 * are redirected inside the pod.
 */
async function serviceNames(
  pod: Pod,
  address: string,
  net: string,
  { api, network }: Pick<ProcessNodeOptions, 'api' | 'network'>,
): Promise<void> {
  const { namespace, labels = {} } = pod.metadata
  const { body } = await api.call('GET', `/api/v1/namespaces/${namespace}/services`)
  for (const { metadata, spec } of (body['items'] ?? []) as readonly Service[]) {
    const selector = Object.entries(spec.selector ?? {})
    if (selector.length === 0 || selector.some(([key, value]) => labels[key] !== value)) continue
    const name = `${metadata.name}.${namespace}.svc`
    if (network.names.get(name) === address) continue
    network.names.set(name, address).set(`${name}.cluster.local`, address)
    const ports = pod.spec.containers.flatMap((container) => container.ports ?? [])
    const rules = (spec.ports ?? []).flatMap(({ port, targetPort }) => {
      const to =
        typeof targetPort === 'string'
          ? ports.find((one) => one.name === targetPort)?.containerPort
          : (targetPort ?? port)
      return to === undefined || to === port ? [] : [`tcp dport ${port} redirect to :${to}`]
    })
    const chain = 'add table ip lab; add chain ip lab services { type nat hook prerouting priority -100; };'
    const added = rules.map((rule) => `add rule ip lab services ${rule};`).join(' ')
    if (rules.length > 0) await runCommand('nsenter', `--net=/run/netns/${net}`, 'nft', `${chain} ${added}`)
  }
}

/** Dies with its parent process. */
const OWN_SPACES = 'unshare --mount --propagation private --pid --fork --kill-child=KILL'
/**
 * The container sees the host's files through a private overlay, plus the pod's volumes. Its writes are discarded when
 * it exits.
 */
const CONTAINER = `
set -eu
root=$LAB_ROOT/root
mount -t overlay overlay -o "lowerdir=/,upperdir=$LAB_ROOT/changes,workdir=$LAB_ROOT/work" "$root"
mount -t proc proc "$root/proc"
mount --rbind /dev "$root/dev"
mount --rbind /sys "$root/sys"
mkdir -p "$root/tmp" "$root/usr/local/bin" "$root$LAB_FOLDER" "$root$HOME"
mount -t tmpfs tmpfs "$root/tmp"
mount --bind "$LAB_PROGRAMS" "$root/usr/local/bin"
rm -f "$root/etc/resolv.conf"; cp "$LAB_ROOT/resolv.conf" "$root/etc/resolv.conf"
count=$1; shift
while [ "$count" -gt 0 ]; do
  if [ -d "$1" ]; then mkdir -p "$root$2"; else mkdir -p "$(dirname "$root$2")"; touch "$root$2"; fi
  mount --bind "$1" "$root$2"
  shift 2; count=$((count - 1))
done
folder=$LAB_FOLDER
unset LAB_ROOT LAB_PROGRAMS LAB_FOLDER
exec chroot "$root" /bin/sh -c 'cd "$0" && exec "$@"' "$folder" "$@"
`
