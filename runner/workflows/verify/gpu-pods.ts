import { isRecord } from '../../../src/core/base/records.ts'
import type { KubeObject } from '../../../src/core/model/component.ts'
import { conditionOf, hasTerminated, statusOf } from '../../../src/core/model/conditions.ts'
import type { Finding } from '../../../src/core/health/finding.ts'
import type { Machine } from '../../../src/core/spec/cluster-spec.ts'
import { NVIDIA_RUNTIME_CLASS } from '../../../templates/components/gpu/runtime-class.ts'
import { type CheckContext, NAMESPACE } from './check.ts'
import { failureReason, runPods, TOLERATE_ALL } from './pods.ts'

/** Whole GPUs, time slices, and the slices of the MIG strategy `mixed`. */
const GPU_RESOURCE = /^nvidia\.com\/(?:gpu$|mig-)/
/** Enough to pull a CUDA image over a home connection and run it. */
const FINISHED_WITHIN_MS = 10 * 60_000

/** A machine that has `gpus`, and what its Node reports. */
interface GpuNode {
  readonly machine: Machine
  readonly ready: boolean
  /** The GPU resources that it offers. Those with a count of zero are left out. */
  readonly offered: readonly { readonly resource: string; readonly count: number }[]
}

export async function gpuNodes({ kube, lan }: CheckContext): Promise<readonly GpuNode[]> {
  const machines = lan.spec.machines.filter(({ gpus }) => gpus !== undefined)
  const nodes = machines.length === 0 ? [] : await kube.list('v1', 'Node')
  return machines.map((machine) => {
    const node = nodes.find(({ metadata }) => metadata.name === machine.name)
    const allocatable = node === undefined ? {} : statusOf(node)['allocatable']
    return {
      machine,
      ready: node !== undefined && conditionOf(node, 'Ready')?.status === 'True',
      offered: Object.entries(isRecord(allocatable) ? allocatable : {})
        .map(([resource, count]) => ({ resource, count: Number(count) }))
        .filter(({ resource, count }) => GPU_RESOURCE.test(resource) && count > 0),
    }
  })
}

interface Container {
  readonly name: string
  readonly image: string
  readonly command?: readonly string[]
}

/** A pod with one GPU of a node. It goes through the scheduler, so it stays pending if all of them are in use. */
export function gpuPod(
  { lan: { spec } }: CheckContext,
  { machine, offered }: GpuNode,
  name: string,
  main: Container,
  init?: Container,
): KubeObject {
  const withGpu = (container: Container) => ({
    ...container,
    env: [
      // The samples run on any driver of their CUDA major version, but the images demand the exact minor.
      { name: 'NVIDIA_DISABLE_REQUIRE', value: 'true' },
      { name: 'NVIDIA_DRIVER_CAPABILITIES', value: 'compute,utility' },
    ],
    resources: { limits: Object.fromEntries(offered.slice(0, 1).map(({ resource }) => [resource, '1'])) },
    terminationMessagePolicy: 'FallbackToLogsOnError',
  })
  const thisNode = { matchFields: [{ key: 'metadata.name', operator: 'In', values: [machine.name] }] }
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name, namespace: NAMESPACE },
    spec: {
      ...(spec.components['gpu-device-plugin'] === undefined ? {} : { runtimeClassName: NVIDIA_RUNTIME_CLASS }),
      affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [thisNode] } } },
      restartPolicy: 'Never',
      tolerations: TOLERATE_ALL,
      automountServiceAccountToken: false,
      ...(init === undefined ? {} : { initContainers: [withGpu(init)] }),
      containers: [withGpu(main)],
    },
  }
}

/** Runs the pods, then deletes them, so that none takes a GPU later. */
export async function runGpuPods(
  context: CheckContext,
  pods: readonly KubeObject[],
): Promise<readonly (KubeObject | undefined)[]> {
  const finished = await runPods(context, pods, FINISHED_WITHIN_MS, (pod) => hasTerminated(pod) || lacksFreeGpu(pod))
  for (const { metadata } of pods)
    await context.kube.delete({ apiVersion: 'v1', kind: 'Pod', namespace: NAMESPACE, name: metadata.name })
  return finished
}

/** The finding for a pod that did not succeed. */
export function gpuPodFailure(about: string, pod: KubeObject | undefined): Finding {
  if (pod !== undefined && lacksFreeGpu(pod))
    return { about, state: 'not-looked-at', what: 'no GPU is free for a test pod' }
  return {
    about,
    state: 'problem',
    what: `the test pod failed: ${failureReason(pod)}`,
    remedy: 'Run `nvidia-smi` on the machine, and check that it can pull images from nvcr.io.',
  }
}

function lacksFreeGpu(pod: KubeObject): boolean {
  const scheduled = conditionOf(pod, 'PodScheduled')
  return scheduled?.status === 'False' && scheduled.message.includes('Insufficient nvidia.com/')
}
