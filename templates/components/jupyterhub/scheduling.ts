import { extraDisks } from '../../../src/core/settings/extra-disk.ts'
import { allocatableGpus } from '../../../src/core/settings/gpus.ts'
import type { Advisory } from '../../../src/core/model/blueprint.ts'
import type { ClusterSpec, Machine } from '../../../src/core/spec/cluster-spec.ts'
import type { Path } from '../../../src/core/spec/source-text.ts'
import { exceededQuota, type PodRequests } from '../quotas.ts'
import { at } from '../shared/definition.ts'
import { canHold, gpuTolerations, machinesFor, type Toleration, tolerationsFor } from '../shared/placement.ts'
import { knownCluster } from '../shared/known-cluster.ts'

type Settings = NonNullable<ClusterSpec['components']['jupyterhub']>
type Profile = Pick<Settings['profiles'][number], 'name' | 'gpus' | 'cpu' | 'memory'>

// Without requests, the hub and the proxy would get a LimitRange's defaults, which are meant for notebooks.
export const HUB_REQUESTS = { cpu: '100m', memory: '256Mi' }
export const PROXY_REQUESTS = { cpu: '100m', memory: '128Mi' }
/** The chart's memory guarantee for a server whose profile sets none. */
const DEFAULT_MEMORY = '1Gi'

/** A profile without GPUs also runs on the GPU machines if only they have the disks for its volumes. */
export function profileTolerations(spec: ClusterSpec, settings: Settings, gpus: number): readonly Toleration[] {
  if (gpus > 0) return gpuTolerations(spec)
  const hasDisks = (machine: Machine) => missingDisk(spec, settings, machine) === undefined
  if (machinesFor(spec, []).some(hasDisks)) return []
  return tolerationsFor(spec.machines.filter((machine) => machine.gpus !== undefined && hasDisks(machine)))
}

/** The purpose of an extra disk that a server's volumes need and the machine lacks. */
function missingDisk({ components }: ClusterSpec, { home, scratch }: Settings, machine: Machine): string | undefined {
  return [components['local-path'], components.scratch]
    .flatMap((one) =>
      one !== undefined && [home?.class, scratch?.class].includes(one.class) ? (one.purpose ?? []) : [],
    )
    .find((purpose) => !extraDisks(machine).some((disk) => disk.purpose === purpose))
}

/** Reports a hub that its quota forbids, and each profile whose server would stay pending or be forbidden. */
export function schedulingAdvisories(spec: ClusterSpec, settings: Settings): readonly Advisory[] {
  const quota = spec.components.quotas?.['jupyter']
  const hub = [HUB_REQUESTS, PROXY_REQUESTS]
  const report = (path: Path, what: string, remedy: string) => [{ code: 'compat.unschedulable', path, what, remedy }]
  const forbidden = exceededQuota(quota, hub)
  if (forbidden !== undefined)
    return report(at('quotas', 'jupyter'), `JupyterHub's hub and proxy cannot start: ${forbidden}`, 'Raise the quota')
  const profiles: readonly Profile[] = settings.profiles.length > 0 ? settings.profiles : [{ name: 'default', gpus: 0 }]
  return profiles.flatMap((profile, i) => {
    // KubeSpawner sets a CPU limit, and Kubernetes copies it to the request.
    const pod = {
      cpu: profile.cpu ?? quota?.defaults?.cpu,
      memory: profile.memory ?? DEFAULT_MEMORY,
      gpus: profile.gpus,
    }
    const limits = { cpu: profile.cpu, memory: profile.memory }
    const reason = exceededQuota(quota, [...hub, { ...pod, limits }]) ?? missingMachine(spec, settings, pod)
    if (reason === undefined) return []
    return report(
      at('jupyterhub', 'profiles', i),
      `The JupyterHub profile "${profile.name}" cannot start: ${reason}`,
      'Change the profile, the machines or `quotas.jupyter`',
    )
  })
}

/** Narrows the machines down as the scheduler does, and names the first condition that none meets. */
function missingMachine(spec: ClusterSpec, settings: Settings, pod: PodRequests): string | undefined {
  if (knownCluster(spec).machines === undefined) return undefined
  const { gpus = 0 } = pod
  const slices = spec.components['gpu-operator']?.timeSlicing
  const isShared = (machine: Machine) => machine.gpus !== undefined && (machine.gpus.sharing ?? slices) !== undefined
  const gpusOf = (machine: Machine) => {
    if (isShared(machine)) return 1
    return machine.gpus === undefined ? 0 : (allocatableGpus(machine) ?? Infinity)
  }
  const accepting = machinesFor(spec, profileTolerations(spec, settings, gpus))
  const withGpus = accepting.filter((machine) => gpusOf(machine) >= gpus)
  const withDisks = withGpus.filter((machine) => missingDisk(spec, settings, machine) === undefined)
  if (accepting.length === 0) return 'every machine has a taint that it does not tolerate'
  if (withGpus[0] === undefined && accepting.some(isShared))
    return `it needs ${gpus} GPUs, and a machine with time slicing gives a pod only one slice`
  if (withGpus[0] === undefined)
    return `it needs ${gpus} ${gpus === 1 ? 'GPU' : 'GPUs'}, and no machine has more than ${Math.max(...accepting.map(gpusOf))}`
  if (withDisks.length === 0)
    return `no machine that accepts it has an extra disk with the purpose ${missingDisk(spec, settings, withGpus[0])}`
  if (withDisks.some((machine) => canHold(spec, machine, pod))) return undefined
  return `no machine that accepts it has room for ${pod.cpu === undefined ? '' : `${pod.cpu} CPUs and `}${pod.memory} of memory beside its system pods`
}
