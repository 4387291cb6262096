import { getOwn } from '../../base/records.ts'
import { distributionOf } from '../../distributions/index.ts'
import { diskMounts } from '../../settings/extra-disk.ts'
import { usesOperatorDriver } from '../../settings/gpus.ts'
import type { ProblemFields } from '../../base/problem.ts'
import { infrastructures } from '../../providers/index.ts'
import type { Role } from '../../spec/cluster-spec.ts'
import { isMember, type MachineView, type PlanContext } from '../../planning/context.ts'
import { isInAnotherCluster } from '../../model/membership.ts'
import { hostOutage, observeHost } from '../../model/facts/observations.ts'
import { ifPresent } from '../../base/observed.ts'

/** Checks that the observed instance, host and Node are those of the machine in the spec. */
export function checkMachine(context: PlanContext, view: MachineView): readonly ProblemFields[] {
  const { spec, facts } = context
  const { machine, host, node } = view
  const problems: ProblemFields[] = []
  if (isMember(view) && node !== undefined && node.address !== '')
    problems.push(...distributionOf(spec).checkNodeAddress(context, view, node.address))
  problems.push(...infrastructures.flatMap((infrastructure) => infrastructure.checkMachine(context, view)))
  if (isInAnotherCluster(ifPresent(host)))
    problems.push({
      code: 'plan.host-not-ours',
      what: `"${machine.name}" (${machine.address}) is a node of another Kubernetes cluster`,
      where: machine.name,
      remedy: `Remove it from that cluster and run \`kubeadm reset\` or \`k3s-uninstall.sh\` on it, or use another machine. If that cluster is ${spec.name} and this repository was renamed, run \`slipway adopt ${spec.name}\`.`,
      retry: 'later',
    })
  if (view.presence === 'missing' && observeHost(facts, machine.name).state === 'present')
    problems.push({
      code: 'plan.address-in-use',
      what: `another host accepts SSH at ${machine.address}, the address of the new machine "${machine.name}"`,
      where: machine.name,
      remedy: 'Give the machine a free address, or shut the other host down.',
      retry: 'later',
    })
  const wasProbed = host.state === 'present' || hostOutage(host) !== undefined
  // kubeadm labels a control plane's Node at the end of its join.
  const lacksLabel = machine.role === 'control-plane' && ifPresent(host)?.joining === true
  if (wasProbed && !lacksLabel && node !== undefined && node.role !== machine.role)
    problems.push({
      code: 'plan.role-changed',
      what: `"${machine.name}" is a ${roleName(node.role)}, but the spec makes it a ${roleName(machine.role)}`,
      where: machine.name,
      remedy: 'Add a machine with the new role under another name, then remove this one.',
      retry: 'never',
    })
  return problems
}

function roleName(role: Role): string {
  return role === 'control-plane' ? 'control plane' : role
}

/** Spec validation covers VMs, whose image is known. The OS of any other machine is known only from its facts. */
export function checkGpuDrivers({ machines }: PlanContext): readonly ProblemFields[] {
  return machines.flatMap(({ machine, host }) => {
    if (!usesOperatorDriver(machine) || ifPresent(host)?.os?.id !== 'debian') return []
    return [
      {
        code: 'plan.no-gpu-driver',
        what: `"${machine.name}" runs Debian, for which the NVIDIA GPU operator has no driver`,
        where: machine.name,
        remedy:
          'Set `gpus: { driver: host }` to have Slipway install the driver, or `driver: none` if it is already installed.',
        retry: 'later',
      },
    ]
  })
}

/** Volumes are located by path, so a mounted disk cannot move, and its path cannot go to another disk. */
export function checkDiskMounts({ spec, machines }: PlanContext): readonly ProblemFields[] {
  return machines.flatMap(({ machine, host }): readonly ProblemFields[] =>
    diskMounts(spec, machine).flatMap(({ purpose, path }): readonly ProblemFields[] => {
      const mounted = ifPresent(host)?.disks ?? {}
      const current = getOwn(mounted, purpose)?.path
      const other = Object.keys(mounted).find((name) => name !== purpose && getOwn(mounted, name)?.path === path)
      if ((current === undefined || current === path) && other === undefined) return []
      const [disk, mountPath] = other === undefined ? [purpose, current] : [other, path]
      return [
        {
          code: 'plan.disk-mounted',
          what: `disk "${disk}" of "${machine.name}" is mounted at ${mountPath}, but the spec mounts "${purpose}" at ${path}`,
          where: machine.name,
          remedy: `Volumes are located by path. Keep \`purpose: ${disk}\` with \`path: ${mountPath}\`, and use another component for another disk.`,
          retry: 'never',
        },
      ]
    }),
  )
}
