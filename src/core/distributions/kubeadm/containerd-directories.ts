import { diskMounts } from '../../settings/extra-disk.ts'
import type { FileProblem, ProblemFields } from '../../base/problem.ts'
import { isMember, type PlanContext } from '../../planning/context.ts'
import { type Draft, problemAt } from '../../spec/draft.ts'
import type { Kubeadm } from '../../spec/distributions/kubeadm.ts'
import { isInThisCluster } from '../../model/membership.ts'
import { ifPresent } from '../../base/observed.ts'

export const CONTAINERD_DIRECTORIES = { storageDir: '/var/lib/containerd', stateDir: '/run/containerd' } as const

const FIELDS = ['storageDir', 'stateDir'] as const

/** Directories that are volatile, belong to the OS, or are emptied by `kubeadm reset`. */
const UNSUITABLE = /^\/(?:run|var\/run|tmp|var\/tmp|dev|proc|sys|etc|boot|var\/lib\/(?:kubelet|etcd|slipway))\//

export function validateContainerdDirectories(draft: Draft, { runtime }: Kubeadm): readonly FileProblem[] {
  const report = (field: string, what: string, remedy: string): FileProblem =>
    problemAt(draft, ['spec', 'kubernetes', 'runtime', field], ['compat.runtime', what, remedy])
  if (runtime.kind !== 'containerd')
    return FIELDS.filter((field) => runtime[field] !== undefined).map((field) =>
      report(field, `${field} is a setting of containerd, not of CRI-O`, `Remove \`runtime.${field}\`.`),
    )
  const { storageDir, stateDir } = runtime
  const problems: FileProblem[] = []
  if (stateDir !== undefined && !stateDir.startsWith('/run/'))
    problems.push(
      report(
        'stateDir',
        `containerd's state must not survive a reboot, but ${stateDir} would`,
        'Choose a directory under /run.',
      ),
    )
  if (storageDir === undefined) return problems
  // Additional disks are mounted after containerd has started, which would hide its data.
  const disk = draft.spec.machines
    .flatMap((machine) => diskMounts(draft.spec, machine))
    .find(({ path }) => `${storageDir}/`.startsWith(`${path}/`))
  const reserved = disk?.path ?? UNSUITABLE.exec(storageDir)?.[0].slice(0, -1)
  if (reserved !== undefined)
    problems.push(
      report(
        'storageDir',
        `${reserved} cannot hold containerd's images`,
        'Choose another directory, such as /data/containerd.',
      ),
    )
  return problems
}

/** With another directory, containerd would lose track of the containers that run on the node, including etcd. */
export function checkContainerdDirectories({ spec, machines }: PlanContext<Kubeadm>): readonly ProblemFields[] {
  const { runtime } = spec.kubernetes
  if (runtime.kind !== 'containerd') return []
  return FIELDS.flatMap((field) => {
    const nodes = machines.filter((view) => isMember(view) && isInThisCluster(ifPresent(view.host)))
    const changed = nodes.flatMap(({ machine, host }) => {
      const directories = ifPresent(host)?.containerd
      if (runtime[field] === undefined && directories?.inherited === true) return []
      const observed = directories?.[field] ?? CONTAINERD_DIRECTORIES[field]
      return observed === (runtime[field] ?? CONTAINERD_DIRECTORIES[field]) ? [] : [{ name: machine.name, observed }]
    })
    return changed.slice(0, 1).map(({ name, observed }): ProblemFields => ({
      code: 'plan.fixed-at-creation',
      what: `containerd on "${name}" uses ${observed}, and would lose its containers in another directory`,
      where: `spec.kubernetes.runtime.${field}`,
      remedy: `Set \`runtime.${field}\` to ${observed}. For more space, mount a larger file system there on a drained node.`,
      retry: 'never',
    }))
  })
}
