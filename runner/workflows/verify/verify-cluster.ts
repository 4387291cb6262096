import type { KubeObject } from '../../../src/core/model/component.ts'
import { conditionOf, isRecord, shortMessage, statusOf, text } from '../../../src/core/model/conditions.ts'
import type { Finding } from '../../../src/core/model/finding.ts'
import { allocatableGpus } from '../../../src/core/gpus.ts'
import type { ClusterSpec } from '../../../src/core/spec/cluster-spec.ts'
import { loadBalancerProvider } from '../../../src/core/spec/exposure.ts'
import { componentsOf } from '../../../templates/components/index.ts'
import type { KubeApi } from '../../clients/kube-api.ts'
import type { Lan } from '../../clients/lan.ts'
import { RESPONSE_TEXT, clientPod, NAMESPACE, LOAD_BALANCER_PORT, servers, volume } from './objects.ts'

const POD = { apiVersion: 'v1', kind: 'Pod', namespace: NAMESPACE } as const
const GPU = 'nvidia.com/gpu'
const POLL_INTERVAL_MS = 2_000
/** Enough to pull one small image over a home connection. */
const STARTED_WITHIN_MS = 3 * 60_000
/** Enough for ten unreachable nodes. */
const PROBED_WITHIN_MS = 6 * 60_000
const VOLUME_WITHIN_MS = 2 * 60_000
const ADDRESS_WITHIN_MS = 60_000
const GONE_WITHIN_MS = 2 * 60_000
const HTTP_TIMEOUT_MS = 5_000

export interface Verification {
  readonly lan: Lan
  readonly signal: AbortSignal
  /** Receives each finding as soon as it is known. */
  readonly found: (finding: Finding) => void
  /** Receives progress messages. */
  readonly progress: (text: string) => void
}

/**
 * Tests pod-to-pod traffic, DNS, volumes and LoadBalancer addresses. All test objects are in their own namespace, which
 * is deleted at the end. One left by an interrupted run is deleted first.
 */
export async function verifyCluster(context: Verification): Promise<void> {
  const { lan, found, progress } = context
  const kube = await lan.kube()
  const nodes = await kube.list('v1', 'Node')
  for (const finding of [
    nodesFinding(nodes),
    ...gpuFindings(lan.spec, nodes),
    ...(await secretFindings(kube, lan.spec)),
  ])
    found(finding)
  await deleteLeftovers(kube, context)
  const loadBalancer = loadBalancerProvider(lan.spec)
  try {
    progress('starting a test pod on every node')
    await kube.apply(servers(loadBalancer !== undefined), { signal: context.signal })
    const addresses = await awaitServers(kube, context)
    if (addresses !== undefined)
      for (const finding of await connectivityFindings(kube, context, addresses)) found(finding)
    found(await volumeFinding(kube, context))
    found(await loadBalancerFinding(kube, context, loadBalancer))
  } finally {
    await kube.delete({ apiVersion: 'v1', kind: 'Namespace', name: NAMESPACE })
  }
}

function nodesFinding(nodes: readonly KubeObject[]): Finding {
  const notReady = nodes
    .filter((node) => conditionOf(node, 'Ready')?.status !== 'True')
    .map(({ metadata }) => metadata.name)
  if (notReady.length === 0) return { about: 'nodes', state: 'fine', what: `all ${nodes.length} are Ready` }
  return {
    about: 'nodes',
    state: 'problem',
    what: `not Ready: ${notReady.join(', ')}`,
    remedy: 'Check that the machine is running, and see `journalctl -u kubelet` on it.',
  }
}

/** Checks the GPUs that the device plugin advertises on each node that should have some. */
function gpuFindings(spec: ClusterSpec, nodes: readonly KubeObject[]): readonly Finding[] {
  const machines = spec.machines.filter(({ gpus }) => gpus !== undefined)
  if (machines.length === 0) return []
  const observed = machines.map((machine) => {
    const node = nodes.find(({ metadata }) => metadata.name === machine.name)
    const allocatable = node === undefined ? {} : statusOf(node)['allocatable']
    const offered = isRecord(allocatable) ? Number(allocatable[GPU] ?? 0) : 0
    const desired = allocatableGpus(machine, spec.components['gpu-operator']?.timeSlicing)
    return {
      name: machine.name,
      offered,
      wanted: desired,
      well: offered > 0 && (desired === undefined || offered === desired),
    }
  })
  const failed = observed.filter(({ well: ok }) => !ok)
  if (failed.length === 0)
    return [
      {
        about: 'GPUs',
        state: 'fine',
        what: `allocatable: ${observed.map((one) => `${one.offered} on ${one.name}`).join(', ')}`,
      },
    ]
  return [
    {
      about: 'GPUs',
      state: 'problem',
      what: `allocatable: ${failed.map((one) => `${one.offered}${one.wanted === undefined ? '' : ` of ${one.wanted}`} on ${one.name}`).join(', ')}`,
      remedy:
        'See `kubectl -n gpu-operator get pods -o wide`. The driver is installed first, which takes up to 20 minutes on a new node.',
    },
  ]
}

/** Checks the Secrets that components need, which come from encrypted files in the repository. */
async function secretFindings(kube: KubeApi, spec: ClusterSpec): Promise<readonly Finding[]> {
  const desired = componentsOf(spec).flatMap(({ namespace, credentials = [] }) =>
    credentials.map(({ secret }) => ({ namespace, name: secret })),
  )
  if (desired.length === 0) return []
  const missing: string[] = []
  for (const { namespace, name } of desired)
    if ((await kube.get({ apiVersion: 'v1', kind: 'Secret', namespace, name })) === undefined)
      missing.push(`${namespace}/${name}`)
  const about = 'secrets'
  if (missing.length === 0) return [{ about, state: 'fine', what: 'all Secrets that components need exist' }]
  return [
    {
      about,
      state: 'problem',
      what: `missing from the cluster: ${missing.join(', ')}`,
      remedy: `Run \`slipway secrets new ${spec.name}\` to create those that the repository lacks. For the others, \`slipway status ${spec.name}\` shows the GitOps engine's errors.`,
    },
  ]
}

async function deleteLeftovers(kube: KubeApi, context: Verification): Promise<void> {
  const ref = { apiVersion: 'v1', kind: 'Namespace', name: NAMESPACE }
  if ((await kube.get(ref)) === undefined) return
  context.progress('deleting the test objects of an earlier run')
  await kube.delete(ref)
  await until(context, GONE_WITHIN_MS, async () => ((await kube.get(ref)) === undefined ? true : undefined))
}

/** Waits for the servers on all Ready nodes and returns their addresses, or `undefined` if they do not start. */
async function awaitServers(kube: KubeApi, context: Verification): Promise<ReadonlyMap<string, string> | undefined> {
  let pods: readonly KubeObject[] = []
  const ready = await until(context, STARTED_WITHIN_MS, async () => {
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
  context.found({
    about: 'pods',
    state: 'problem',
    what: `the test pod does not start on ${waiting.map((pod) => `${nodeOf(pod)} (${failureReason(pod)})`).join(', ') || 'any node'}`,
    remedy: `Run \`kubectl describe pod -n ${NAMESPACE}\` during the test. Look for image pull errors or a network that is not ready.`,
  })
  return undefined
}

async function connectivityFindings(
  kube: KubeApi,
  context: Verification,
  addresses: ReadonlyMap<string, string>,
): Promise<readonly Finding[]> {
  context.progress('testing connections between all nodes')
  const names = [...addresses.keys()].toSorted()
  await kube.apply(
    names.map((name, at) => clientPod(context.lan.spec, name, at, addresses)),
    { signal: context.signal },
  )
  const output = new Map<string, string>()
  await until(context, PROBED_WITHIN_MS, async () => {
    for (const [at, name] of names.entries()) {
      if (output.has(name)) continue
      const pod = await kube.get({ ...POD, name: `ask-${at}` })
      if (pod !== undefined && hasTerminated(pod)) output.set(name, terminationMessage(pod))
    }
    return output.size === names.length ? true : undefined
  })
  const of = (kind: string): readonly string[] =>
    names.flatMap((from) =>
      [...(output.get(from) ?? '').matchAll(new RegExp(`^${kind}=(.*)$`, 'gm'))].map(
        ([, to = '']) => `${from} → ${to}`,
      ),
    )
  const unfinished = names.filter((name) => output.get(name)?.includes('end=yes') !== true)
  const findings = [
    finding('pods', of('silent'), {
      fine:
        names.length === 1
          ? 'pods on the only node reach each other'
          : `pods on ${names.length} nodes reach each other`,
      problem: 'unreachable',
      remedy: 'Check that no firewall between the machines blocks the pod network.',
    }),
    finding('large packets', of('large'), {
      fine: 'arrive intact',
      problem: 'small responses arrive, large ones do not',
      remedy:
        'A link between these machines has a smaller MTU than the pod network assumes. With Cilium or Calico, set `network.cni.mtu`.',
    }),
    ...(context.lan.spec.components.cephfs === undefined
      ? []
      : [
          finding('Ceph', of('monitor'), {
            fine: 'the monitors are reachable from every node',
            problem: 'monitor unreachable',
            remedy:
              'Check that the monitor is running, listens on `monitorPort`, and that its firewall allows these machines.',
          }),
        ]),
    finding('service names', [...of('name'), ...of('service')], {
      fine: 'resolve and reach pods on every node',
      problem: 'cannot reach a Service by name',
      remedy: 'Check the CoreDNS pods, and kube-proxy or Cilium on these nodes.',
    }),
  ]
  if (unfinished.length === 0) return findings
  // With results missing, the absence of failures proves nothing, so report only the failures.
  const noResult: Finding = {
    about: 'pods',
    state: 'problem',
    what: `no result from the test pods on ${unfinished.join(', ')}`,
    remedy: `Run \`kubectl describe pod -n ${NAMESPACE}\` during the test.`,
  }
  return [noResult, ...findings.filter(({ state }) => state === 'problem')]
}

function finding(
  about: string,
  failed: readonly string[],
  words: { readonly fine: string; readonly problem: string; readonly remedy: string },
): Finding {
  if (failed.length === 0) return { about, state: 'fine', what: words.fine }
  const shown = failed.slice(0, 10).join(', ')
  const more = failed.length > 10 ? ` and ${failed.length - 10} more` : ''
  return { about, state: 'problem', what: `${words.problem}: ${shown}${more}`, remedy: words.remedy }
}

const DEFAULT_CLASS = 'storageclass.kubernetes.io/is-default-class'

async function volumeFinding(kube: KubeApi, context: Verification): Promise<Finding> {
  const about = 'volumes'
  const [first] = (await kube.list('storage.k8s.io/v1', 'StorageClass')).filter(
    ({ metadata }) => metadata.annotations?.[DEFAULT_CLASS] === 'true',
  )
  if (first === undefined) return { about, state: 'not-looked-at', what: 'there is no default storage class' }
  context.progress(`testing a volume of class ${first.metadata.name}`)
  await kube.apply(volume(), { signal: context.signal })
  let pod: KubeObject | undefined
  await until(context, VOLUME_WITHIN_MS, async () => {
    pod = await kube.get({ ...POD, name: 'volume' })
    return pod !== undefined && hasTerminated(pod) ? true : undefined
  })
  if (pod !== undefined && statusOf(pod)['phase'] === 'Succeeded')
    return { about, state: 'fine', what: `class ${first.metadata.name} provisions writable volumes` }
  return {
    about,
    state: 'problem',
    what: `class ${first.metadata.name} did not provision a writable volume: ${pod === undefined ? 'no pod' : failureReason(pod)}`,
    remedy: `Run \`kubectl describe pvc -n ${NAMESPACE}\` during the test.`,
  }
}

async function loadBalancerFinding(
  kube: KubeApi,
  context: Verification,
  loadBalancer: ReturnType<typeof loadBalancerProvider>,
): Promise<Finding> {
  const about = 'addresses for the LAN'
  if (loadBalancer === undefined) return { about, state: 'not-looked-at', what: 'the spec configures no load balancer' }
  context.progress('testing a LoadBalancer Service')
  const address = await until(context, ADDRESS_WITHIN_MS, async () => {
    const service = await kube.get({ apiVersion: 'v1', kind: 'Service', namespace: NAMESPACE, name: 'outside' })
    const balancer = service === undefined ? {} : statusOf(service)['loadBalancer']
    const [entry] = isRecord(balancer) && Array.isArray(balancer['ingress']) ? (balancer['ingress'] as unknown[]) : []
    return isRecord(entry) && typeof entry['ip'] === 'string' ? entry['ip'] : undefined
  })
  if (address === undefined)
    return {
      about,
      state: 'problem',
      what: `${LOAD_BALANCERS[loadBalancer]} assigned no address to a Service within a minute`,
      remedy:
        loadBalancer === 'servicelb'
          ? 'Check the svclb-outside pods in kube-system during the test.'
          : 'Check that its pods are running and that its pool has a free address.',
    }
  const answered = await until(context, ADDRESS_WITHIN_MS, async () => (await respondsToHttp(address)) || undefined)
  if (answered === true) return { about, state: 'fine', what: `${address} is reachable from this machine` }
  return {
    about,
    state: 'problem',
    what: `${LOAD_BALANCERS[loadBalancer]} assigned ${address} to a Service, but it is unreachable`,
    remedy: 'Check that this machine is on the same network, and that no other device uses that address.',
  }
}

const LOAD_BALANCERS = { metallb: 'MetalLB', cilium: 'Cilium', servicelb: "K3s' servicelb" } as const

async function respondsToHttp(address: string): Promise<boolean> {
  try {
    return (await fetch(`http://${address}:${LOAD_BALANCER_PORT}/`, { signal: AbortSignal.timeout(HTTP_TIMEOUT_MS) }))
      .ok
  } catch {
    return false
  }
}

/** Polls until there is a result. Returns `undefined` on timeout. */
async function until<T>(
  { lan: { clock }, signal }: Verification,
  withinMs: number,
  check: () => Promise<T | undefined>,
): Promise<T | undefined> {
  const end = clock.now() + withinMs
  for (;;) {
    const result = await check()
    if (result !== undefined || clock.now() > end) return result
    await clock.sleep(POLL_INTERVAL_MS, signal)
  }
}

function nodeOf(pod: KubeObject): string {
  return isRecord(pod['spec']) ? text(pod['spec']['nodeName']) : ''
}

function hasTerminated(pod: KubeObject): boolean {
  return ['Succeeded', 'Failed'].includes(text(statusOf(pod)['phase']))
}

function containerOf(pod: KubeObject): Readonly<Record<string, unknown>> {
  const [container] = Array.isArray(statusOf(pod)['containerStatuses'])
    ? (statusOf(pod)['containerStatuses'] as unknown[])
    : []
  const state = isRecord(container) && isRecord(container['state']) ? container['state'] : {}
  return Object.values(state).find(isRecord) ?? {}
}

const terminationMessage = (pod: KubeObject): string => text(containerOf(pod)['message'])

function failureReason(pod: KubeObject): string {
  const { reason, message } = containerOf(pod)
  const scheduled = conditionOf(pod, 'PodScheduled')
  const why = scheduled?.status === 'False' ? scheduled.message : text(message) || text(reason)
  return why === '' ? text(statusOf(pod)['phase']) || 'Pending' : shortMessage(why)
}
