import type { KubeObject } from '../../../src/core/model/component.ts'
import { conditionOf, isRecord, shortMessage, statusOf, text } from '../../../src/core/model/conditions.ts'
import type { Finding } from '../../../src/core/model/finding.ts'
import { allocatableGpus } from '../../../src/core/gpus.ts'
import type { ClusterSpec } from '../../../src/core/spec/cluster-spec.ts'
import { loadBalancerProvider } from '../../../src/core/spec/exposure.ts'
import { componentsOf } from '../../../templates/components/index.ts'
import type { KubeApi } from '../../clients/kube-api.ts'
import type { Lan } from '../../clients/lan.ts'
import { RESPONSE_TEXT, clientPod, NAMESPACE, OUTSIDE_PORT, servers, volume } from './objects.ts'

const POD = { apiVersion: 'v1', kind: 'Pod', namespace: NAMESPACE } as const
const GPU = 'nvidia.com/gpu'
const LOOK_AGAIN_MS = 2_000
/** Pulling one small image over a home connection. */
const STARTED_WITHIN_MS = 3 * 60_000
/** Ten nodes that do not answer at all. */
const ASKED_WITHIN_MS = 6 * 60_000
const VOLUME_WITHIN_MS = 2 * 60_000
const ADDRESS_WITHIN_MS = 60_000
const GONE_WITHIN_MS = 2 * 60_000
const PAGE_MS = 5_000

export interface Verification {
  readonly lan: Lan
  readonly signal: AbortSignal
  /** Told each finding as it is made. */
  readonly found: (finding: Finding) => void
  /** What is going on, for people. */
  readonly progress: (text: string) => void
}

/**
 * Tries out what a cluster is for: pods that reach each other, by address and by name, volumes, and addresses for the LAN.
 * Everything that it takes is in a namespace of its own, which is gone at the end; one that was cut off before is removed first.
 */
export async function verifyCluster(given: Verification): Promise<void> {
  const { lan, found, progress } = given
  const kube = await lan.kube()
  const nodes = await kube.list('v1', 'Node')
  for (const finding of [
    nodesFinding(nodes),
    ...gpuFindings(lan.spec, nodes),
    ...(await secretFindings(kube, lan.spec)),
  ])
    found(finding)
  await clear(kube, given)
  const giver = loadBalancerProvider(lan.spec)
  try {
    progress('starting a small pod on every node')
    await kube.apply(servers(giver !== undefined), { signal: given.signal })
    const addresses = await started(kube, given)
    if (addresses !== undefined) for (const finding of await asked(kube, given, addresses)) found(finding)
    found(await volumeFinding(kube, given))
    found(await outsideFinding(kube, given, giver))
  } finally {
    await kube.delete({ apiVersion: 'v1', kind: 'Namespace', name: NAMESPACE })
  }
}

function nodesFinding(nodes: readonly KubeObject[]): Finding {
  const away = nodes
    .filter((node) => conditionOf(node, 'Ready')?.status !== 'True')
    .map(({ metadata }) => metadata.name)
  if (away.length === 0) return { about: 'nodes', state: 'fine', what: `all ${nodes.length} are Ready` }
  return {
    about: 'nodes',
    state: 'problem',
    what: `not Ready: ${away.join(', ')}`,
    remedy: 'See `journalctl -u kubelet` there, and whether the machine is on.',
  }
}

/** What the device plugin offers to pods on each node that is to have GPUs. */
function gpuFindings(spec: ClusterSpec, nodes: readonly KubeObject[]): readonly Finding[] {
  const machines = spec.machines.filter(({ gpus }) => gpus !== undefined)
  if (machines.length === 0) return []
  const seen = machines.map((machine) => {
    const node = nodes.find(({ metadata }) => metadata.name === machine.name)
    const allocatable = node === undefined ? {} : statusOf(node)['allocatable']
    const offered = isRecord(allocatable) ? Number(allocatable[GPU] ?? 0) : 0
    const wanted = allocatableGpus(machine, spec.components['gpu-operator']?.timeSlicing)
    return { name: machine.name, offered, wanted, well: offered > 0 && (wanted === undefined || offered === wanted) }
  })
  const wrong = seen.filter(({ well }) => !well)
  if (wrong.length === 0)
    return [
      {
        about: 'GPUs',
        state: 'fine',
        what: `for pods: ${seen.map((one) => `${one.offered} on ${one.name}`).join(', ')}`,
      },
    ]
  return [
    {
      about: 'GPUs',
      state: 'problem',
      what: `for pods: ${wrong.map((one) => `${one.offered}${one.wanted === undefined ? '' : ` of ${one.wanted}`} on ${one.name}`).join(', ')}`,
      remedy:
        'See `kubectl -n gpu-operator get pods -o wide`: the driver comes first, and takes up to twenty minutes on a new node.',
    },
  ]
}

/** Secrets that components wait for, each of which a sealed file of the repository is to bring. */
async function secretFindings(kube: KubeApi, spec: ClusterSpec): Promise<readonly Finding[]> {
  const wanted = componentsOf(spec).flatMap(({ namespace, credentials = [] }) =>
    credentials.map(({ secret }) => ({ namespace, name: secret })),
  )
  if (wanted.length === 0) return []
  const missing: string[] = []
  for (const { namespace, name } of wanted)
    if ((await kube.get({ apiVersion: 'v1', kind: 'Secret', namespace, name })) === undefined)
      missing.push(`${namespace}/${name}`)
  const about = 'secrets'
  if (missing.length === 0) return [{ about, state: 'fine', what: 'all that components read are there' }]
  return [
    {
      about,
      state: 'problem',
      what: `not on the cluster: ${missing.join(', ')}`,
      remedy: `\`slipway secrets new ${spec.name}\` seals those that the repository lacks; where it has them, \`slipway status ${spec.name}\` says what the engine makes of them.`,
    },
  ]
}

async function clear(kube: KubeApi, given: Verification): Promise<void> {
  const ref = { apiVersion: 'v1', kind: 'Namespace', name: NAMESPACE }
  if ((await kube.get(ref)) === undefined) return
  given.progress('removing what was left of another look')
  await kube.delete(ref)
  await until(given, GONE_WITHIN_MS, async () => ((await kube.get(ref)) === undefined ? true : undefined))
}

/** The address of the server on each node, once those on Ready nodes answer; `undefined` when they do not start. */
async function started(kube: KubeApi, given: Verification): Promise<ReadonlyMap<string, string> | undefined> {
  let pods: readonly KubeObject[] = []
  const ready = await until(given, STARTED_WITHIN_MS, async () => {
    const nodes = (await kube.list('v1', 'Node'))
      .filter((node) => conditionOf(node, 'Ready')?.status === 'True')
      .map(({ metadata }) => metadata.name)
    pods = await kube.list('v1', 'Pod', { namespace: NAMESPACE, labelSelector: `app=${RESPONSE_TEXT}` })
    const running = pods.filter((pod) => conditionOf(pod, 'Ready')?.status === 'True')
    const on = new Map(running.map((pod) => [nodeOf(pod), text(statusOf(pod)['podIP'])]))
    return nodes.length > 0 && nodes.every((name) => on.has(name)) ? on : undefined
  })
  if (ready !== undefined) return ready
  const waiting = pods.filter((pod) => conditionOf(pod, 'Ready')?.status !== 'True')
  given.found({
    about: 'pods',
    state: 'problem',
    what: `no small pod starts on ${waiting.map((pod) => `${nodeOf(pod)} (${whyNot(pod)})`).join(', ') || 'any node'}`,
    remedy: `See \`kubectl describe pod -n ${NAMESPACE}\` while this runs: an image that cannot be pulled, or a network that is not ready.`,
  })
  return undefined
}

async function asked(
  kube: KubeApi,
  given: Verification,
  addresses: ReadonlyMap<string, string>,
): Promise<readonly Finding[]> {
  given.progress('each asks all others')
  const names = [...addresses.keys()].toSorted()
  await kube.apply(
    names.map((name, at) => clientPod(given.lan.spec, name, at, addresses)),
    { signal: given.signal },
  )
  const said = new Map<string, string>()
  await until(given, ASKED_WITHIN_MS, async () => {
    for (const [at, name] of names.entries()) {
      if (said.has(name)) continue
      const pod = await kube.get({ ...POD, name: `ask-${at}` })
      if (pod !== undefined && isOver(pod)) said.set(name, lastWords(pod))
    }
    return said.size === names.length ? true : undefined
  })
  const of = (kind: string): readonly string[] =>
    names.flatMap((from) =>
      [...(said.get(from) ?? '').matchAll(new RegExp(`^${kind}=(.*)$`, 'gm'))].map(([, to = '']) => `${from} → ${to}`),
    )
  const mute = names.filter((name) => said.get(name)?.includes('end=yes') !== true)
  const findings = [
    finding('pods', of('silent'), {
      fine: `those on ${names.length === 1 ? 'the only node reach themselves' : `${names.length} nodes reach each other`}`,
      problem: 'do not reach',
      remedy: 'See whether a firewall between the machines lets the network of pods through.',
    }),
    finding('large packets', of('large'), {
      fine: 'arrive whole',
      problem: 'small pages arrive, large ones do not',
      remedy:
        'A link between these machines carries smaller packets than the network of pods takes it for: see `network.cni.mtu`, which Cilium and Calico take.',
    }),
    ...(given.lan.spec.components.cephfs === undefined
      ? []
      : [
          finding('Ceph', of('monitor'), {
            fine: 'its monitors answer on every node',
            problem: 'no monitor answers',
            remedy: 'See whether it runs, listens on `monitorPort`, and a firewall there lets these machines in.',
          }),
        ]),
    finding('service names', [...of('name'), ...of('service')], {
      fine: 'are known and lead to pods, on every node',
      problem: 'no page by its name',
      remedy: 'See the pods of CoreDNS and of kube-proxy, or Cilium, on these nodes.',
    }),
  ]
  if (mute.length === 0) return findings
  // What the others did not find wrong is not known to be right.
  const silence: Finding = {
    about: 'pods',
    state: 'problem',
    what: `no answer from those on ${mute.join(', ')}`,
    remedy: `See \`kubectl describe pod -n ${NAMESPACE}\` while this runs.`,
  }
  return [silence, ...findings.filter(({ state }) => state === 'problem')]
}

function finding(
  about: string,
  wrong: readonly string[],
  words: { readonly fine: string; readonly problem: string; readonly remedy: string },
): Finding {
  if (wrong.length === 0) return { about, state: 'fine', what: words.fine }
  const shown = wrong.slice(0, 10).join(', ')
  const more = wrong.length > 10 ? ` and ${wrong.length - 10} more` : ''
  return { about, state: 'problem', what: `${words.problem}: ${shown}${more}`, remedy: words.remedy }
}

const DEFAULT_CLASS = 'storageclass.kubernetes.io/is-default-class'

async function volumeFinding(kube: KubeApi, given: Verification): Promise<Finding> {
  const about = 'volumes'
  const [first] = (await kube.list('storage.k8s.io/v1', 'StorageClass')).filter(
    ({ metadata }) => metadata.annotations?.[DEFAULT_CLASS] === 'true',
  )
  if (first === undefined) return { about, state: 'not-looked-at', what: 'no storage class is the default' }
  given.progress(`a volume of class ${first.metadata.name}`)
  await kube.apply(volume(), { signal: given.signal })
  let pod: KubeObject | undefined
  await until(given, VOLUME_WITHIN_MS, async () => {
    pod = await kube.get({ ...POD, name: 'volume' })
    return pod !== undefined && isOver(pod) ? true : undefined
  })
  if (pod !== undefined && statusOf(pod)['phase'] === 'Succeeded')
    return { about, state: 'fine', what: `class ${first.metadata.name} makes one, and keeps what is written` }
  return {
    about,
    state: 'problem',
    what: `class ${first.metadata.name} made none that can be written to: ${pod === undefined ? 'no pod' : whyNot(pod)}`,
    remedy: `See \`kubectl describe pvc -n ${NAMESPACE}\` while this runs.`,
  }
}

async function outsideFinding(
  kube: KubeApi,
  given: Verification,
  giver: ReturnType<typeof loadBalancerProvider>,
): Promise<Finding> {
  const about = 'addresses for the LAN'
  if (giver === undefined) return { about, state: 'not-looked-at', what: 'nothing in the spec gives Services any' }
  given.progress('an address for the LAN')
  const address = await until(given, ADDRESS_WITHIN_MS, async () => {
    const service = await kube.get({ apiVersion: 'v1', kind: 'Service', namespace: NAMESPACE, name: 'outside' })
    const balancer = service === undefined ? {} : statusOf(service)['loadBalancer']
    const [entry] = isRecord(balancer) && Array.isArray(balancer['ingress']) ? (balancer['ingress'] as unknown[]) : []
    return isRecord(entry) && typeof entry['ip'] === 'string' ? entry['ip'] : undefined
  })
  if (address === undefined)
    return {
      about,
      state: 'problem',
      what: `${GIVERS[giver]} gave a Service none within a minute`,
      remedy:
        giver === 'servicelb'
          ? 'See the pods svclb-outside in kube-system while this runs.'
          : 'See whether its pool has a free one, and its own pods.',
    }
  const answered = await until(given, ADDRESS_WITHIN_MS, async () => (await page(address)) || undefined)
  if (answered === true) return { about, state: 'fine', what: `${address} answers from here` }
  return {
    about,
    state: 'problem',
    what: `${GIVERS[giver]} gave ${address} to a Service, and nothing answers there`,
    remedy: 'See whether this machine is in the same network, and whether anything else has that address.',
  }
}

const GIVERS = { metallb: 'MetalLB', cilium: 'Cilium', servicelb: "K3s' servicelb" } as const

async function page(address: string): Promise<boolean> {
  try {
    return (await fetch(`http://${address}:${OUTSIDE_PORT}/`, { signal: AbortSignal.timeout(PAGE_MS) })).ok
  } catch {
    return false
  }
}

/** Looks again until there is a result; `undefined` when there is none in time. */
async function until<T>(
  { lan: { clock }, signal }: Verification,
  withinMs: number,
  look: () => Promise<T | undefined>,
): Promise<T | undefined> {
  const end = clock.now() + withinMs
  for (;;) {
    const result = await look()
    if (result !== undefined || clock.now() > end) return result
    await clock.sleep(LOOK_AGAIN_MS, signal)
  }
}

function nodeOf(pod: KubeObject): string {
  return isRecord(pod['spec']) ? text(pod['spec']['nodeName']) : ''
}

function isOver(pod: KubeObject): boolean {
  return ['Succeeded', 'Failed'].includes(text(statusOf(pod)['phase']))
}

function containerOf(pod: KubeObject): Readonly<Record<string, unknown>> {
  const [container] = Array.isArray(statusOf(pod)['containerStatuses'])
    ? (statusOf(pod)['containerStatuses'] as unknown[])
    : []
  const state = isRecord(container) && isRecord(container['state']) ? container['state'] : {}
  return Object.values(state).find(isRecord) ?? {}
}

const lastWords = (pod: KubeObject): string => text(containerOf(pod)['message'])

function whyNot(pod: KubeObject): string {
  const { reason, message } = containerOf(pod)
  const scheduled = conditionOf(pod, 'PodScheduled')
  const why = scheduled?.status === 'False' ? scheduled.message : text(message) || text(reason)
  return why === '' ? text(statusOf(pod)['phase']) || 'Pending' : shortMessage(why)
}
