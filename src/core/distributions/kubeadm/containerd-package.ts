import { containerdSeries, minorOf } from '../../catalog/catalog.ts'
import type { ProblemFields } from '../../base/problem.ts'
import { isMember, type PlanContext } from '../../planning/context.ts'
import type { Kubeadm } from '../../spec/cluster-spec.ts'
import { ifPresent } from '../../base/observed.ts'

/** Docker began to publish packages for Ubuntu 26.04 after containerd 2.2 was released. */
const MISSING_ON_RESOLUTE = new Set(['1.6', '1.7', '2.0', '2.1'])

/** Rejects a containerd version that apt would not find, before a VM is created or a host is changed. */
export function checkContainerdPackage({ spec, machines }: PlanContext<Kubeadm>): readonly ProblemFields[] {
  const { runtime, version } = spec.kubernetes
  const series = runtime.version === undefined ? containerdSeries(version) : minorOf(runtime.version)
  if (runtime.kind !== 'containerd' || !MISSING_ON_RESOLUTE.has(series)) return []
  return machines.flatMap((view): readonly ProblemFields[] => {
    const { machine, host } = view
    const image = 'provider' in machine ? spec.providers[machine.provider]?.image.name : undefined
    const os = ifPresent(host)?.os
    const system = os === undefined ? image : `${os.id}-${os.version}`
    if (system !== 'ubuntu-26.04' || isMember(view)) return []
    return [
      {
        code: 'plan.no-runtime-package',
        what: `"${machine.name}" runs Ubuntu 26.04, for which Docker has no package of containerd ${series}`,
        where: machine.name,
        remedy: 'Use Kubernetes 1.35 or newer with containerd 2.2 or newer, or use Ubuntu 24.04.',
        retry: 'later',
      },
    ]
  })
}
