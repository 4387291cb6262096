import type { Facts, VmFacts } from '../../model/facts.ts'
import { bareVersion } from '../../catalog/kubernetes-version.ts'
import type { ProblemFields } from '../../model/problem.ts'
import { isInTailnet, joinedTailnet, movedInTailnet } from '../../distributions/k3s/tailnet.ts'
import { checkCiliumUpgrade } from './cilium.ts'
import { checkImmutableSettings } from './immutable.ts'
import { isInPlace, isMember, mayRun, getOwn, type MachineView, type OwnedVm, type PlanContext } from '../context.ts'
import { checkGpuDrivers, checkPassthrough } from '../../providers/proxmox/devices.ts'
import { checkDisks } from '../../providers/proxmox/disks.ts'
import { proxmoxPreflight } from '../../providers/proxmox/preflight.ts'
import { checkQuorum } from './quorum.ts'
import { checkRemainingCapacity } from './capacity.ts'
import { checkUpgradePath } from './upgrade.ts'

/** Everything that stands in the way of a plan, all at once. */
export function preflight(situation: PlanContext): readonly ProblemFields[] {
  return [
    ...situation.machines.flatMap((view) => machineRefusals(situation, view)),
    ...checkVmCopies(situation.leaving.flatMap(({ stray }) => (stray === undefined ? [] : [stray]))),
    ...proxmoxPreflight(situation),
    ...checkQuorum(situation),
    ...checkRemainingCapacity(situation),
    ...checkPassthrough(situation),
    ...checkGpuDrivers(situation),
    ...checkDisks(situation),
    ...clusterRefusals(situation),
    ...checkImmutableSettings(situation),
    ...checkUpgradePath(situation),
    ...checkCiliumUpgrade(situation),
  ]
}

function machineRefusals({ facts, spec }: PlanContext, view: MachineView): readonly ProblemFields[] {
  const { machine, vmFacts, host } = view
  const problems: ProblemFields[] = [...addressRefusals(spec, view)]
  if (machine.kind === 'vm' && view.provider === undefined)
    problems.push({
      code: 'plan.unknown-provider',
      what: `machine "${machine.name}" names provider "${machine.provider}", which the spec does not have`,
      retry: 'never',
    })
  if (machine.kind === 'vm' && vmFacts !== undefined && vmFacts.owner !== 'this-cluster')
    problems.push({
      code: 'plan.vm-not-ours',
      what: `id ${machine.vmid}, meant for "${machine.name}", is taken on ${vmFacts.node} by "${vmFacts.name}", which ${
        vmFacts.owner === 'nobody' ? 'does not carry our mark' : 'belongs to another cluster'
      }`,
      where: machine.name,
      remedy: isLikely(view)
        ? `If it is the machine itself, and this repository was renamed or the notes of its VM were changed: \`slipway adopt ${spec.name}\`. Else give "${machine.name}" an id that is free.`
        : `Give "${machine.name}" an id that is free, or remove that VM yourself.`,
      retry: 'later',
    })
  const elsewhere = isInPlace(view) ? undefined : vmElsewhere(facts, view)
  if (elsewhere !== undefined)
    problems.push({
      code: 'plan.id-changed',
      what:
        machine.kind === 'vm'
          ? `"${machine.name}" exists as VM ${elsewhere.vmid} on ${elsewhere.node}, and the spec gives it id ${machine.vmid}`
          : `"${machine.name}" exists as VM ${elsewhere.vmid} on ${elsewhere.node}, and the spec makes it a machine of its own`,
      where: machine.name,
      remedy: `Keep id ${elsewhere.vmid}, or add the new machine under another name and take "${machine.name}" out later.`,
      retry: 'never',
    })
  else if (getOwn(facts.machines, machine.name)?.hidden === true) problems.push(hiddenVm(view))
  if (view.host?.kubeadm === 'another')
    problems.push({
      code: 'plan.host-not-ours',
      what: `"${machine.name}" (${machine.address}) is a node of another Kubernetes cluster`,
      where: machine.name,
      remedy: `Take it out of that cluster and run \`kubeadm reset\` or \`k3s-uninstall.sh\` on it, or choose another machine. If that cluster is ${spec.name} itself, and this repository was renamed: \`slipway adopt ${spec.name}\`.`,
      retry: 'later',
    })
  const seenHost = getOwn(facts.machines, machine.name)?.host
  if (view.vm === 'to-make' && seenHost?.reachable === true)
    problems.push({
      code: 'plan.address-in-use',
      what: `something answers SSH at ${machine.address}, the address that "${machine.name}" is to get`,
      where: machine.name,
      remedy: 'Give the machine a free address, or switch the other one off.',
      retry: 'later',
    })
  if (host !== undefined && view.node !== undefined && view.node.role !== machine.role)
    problems.push({
      code: 'plan.role-changed',
      what: `"${machine.name}" is a ${words(view.node.role)} and the spec makes it a ${words(machine.role)}`,
      where: machine.name,
      remedy: 'Add a machine with the new role under another name, then take this one out.',
      retry: 'never',
    })
  return problems
}

/** Whether a VM that is not marked as ours may be the machine all the same: it has its name. */
function isLikely({ machine, vmFacts }: MachineView): boolean {
  return vmFacts?.name === machine.name
}

/** The VM that a machine is, where the spec gives it another id. */
function vmElsewhere({ strays }: Facts, { machine, vmFacts }: MachineView): Pick<VmFacts, 'vmid' | 'node'> | undefined {
  const moved = machine.kind === 'vm' && vmFacts?.owner === 'this-cluster' && vmFacts.vmid !== machine.vmid
  return moved ? vmFacts : strays.find(({ name }) => name === machine.name)
}

/** Proxmox copies the notes of a VM with it, our mark among them: which of several is the machine, they do not tell. */
export function checkVmCopies(goes: readonly OwnedVm[]): readonly ProblemFields[] {
  return [...new Set(goes.map(({ name }) => name))].flatMap((name) => {
    const ids = goes.filter((vm) => vm.name === name).map(({ vmid }) => vmid)
    if (ids.length < 2) return []
    return [
      {
        code: 'plan.vm-copied',
        what: `"${name}" is to be destroyed, and VMs ${ids.join(' and ')} all carry its mark`,
        where: name,
        remedy: 'Take the line that begins with "slipway:" out of the notes of those that are to stay.',
        retry: 'later',
      },
    ]
  })
}

/**
 * A VM that is there and not shown. Taken for gone, a machine would be made a second time, and its node taken out; and
 * where the VM is somebody else's, none can be made.
 */
export function hiddenVm({ machine, provider }: MachineView): ProblemFields {
  const { name } = machine
  const id = machine.kind === 'vm' ? machine.vmid : ''
  const shown =
    provider?.pool === undefined
      ? `give the runner's token VM.Audit on /vms/${id}: who deletes a VM takes that away, and a restore does not bring it back`
      : `put it into its pool again, which a VM leaves when it is deleted, restored or not: pveum pool modify ${provider.pool} --vms ${id}`
  return {
    code: 'plan.vm-hidden',
    what: `VM ${id}, which is to be "${name}", is there, but Proxmox does not show it to the runner`,
    where: name,
    remedy: `If it is ${name}, ${shown}. If it is another one, give ${name} an id that is free.`,
    retry: 'later',
  }
}

/** etcd and the network know a node by its address: K3s does not start with another one, and kubeadm never changes it. */
function addressRefusals(spec: PlanContext['spec'], view: MachineView): readonly ProblemFields[] {
  const { machine, host, node } = view
  if (!isMember(view) || node === undefined || node.address === '') return []
  const tailnet = joinedTailnet(spec, machine)
  if (tailnet === undefined ? node.address === machine.address : isInTailnet(node.address, tailnet))
    return tailnet === undefined || host?.tailnet === undefined || host.tailnet === node.address
      ? []
      : [movedInTailnet(machine.name, node.address, host.tailnet)]
  return [
    {
      code: 'plan.address-changed',
      what: `"${machine.name}" is a node at ${node.address}, and the spec makes it one at ${tailnet === undefined ? machine.address : 'an address of the tailnet'}`,
      where: machine.name,
      remedy: 'A node keeps its address: put it back, or take the machine out and add it again in a second pull.',
      retry: 'never',
    },
  ]
}

function clusterRefusals({ spec, blueprint, facts, machines, first }: PlanContext): readonly ProblemFields[] {
  const problems: ProblemFields[] = []
  const { kubernetes, gitops } = facts
  if (spec.kubernetes.distribution === 'kubespray')
    problems.push(notYet(`distribution "${spec.kubernetes.distribution}"`, 'Use "kubeadm" or "k3s".'))
  problems.push(...distributionRefusals(spec, facts))
  if (first === undefined)
    problems.push({ code: 'plan.no-control-plane', what: 'the spec has no control plane', retry: 'never' })
  if (kubernetes === undefined) {
    const others = machines.filter((view) => view !== first && view.machine.role === 'control-plane')
    const member = others.find(({ host }) => host?.kubeadm === 'this-cluster')
    const other = member ?? (facts.apiSilent === true ? others.find((view) => mayRun(facts, view)) : undefined)
    if (other !== undefined && first?.host?.kubeadm !== 'this-cluster')
      problems.push({
        code: 'plan.cluster-not-seen',
        what:
          other === member
            ? `"${other.machine.name}" is a control plane of this cluster, but its API did not answer`
            : `there is a cluster already, but its API did not answer, and "${other.machine.name}" may be a control plane of it`,
        where: other.machine.name,
        remedy: 'Get the Kubernetes API to answer again; a new cluster is not made over one that exists.',
        retry: 'later',
      })
  } else {
    const wanted = new Set(blueprint.components.map(({ name }) => name))
    const otherCni = ['calico', 'cilium', 'flannel'].find((name) => name in kubernetes.components && !wanted.has(name))
    if (otherCni !== undefined)
      problems.push(
        notYet(`changing the network from "${otherCni}" to "${spec.network.cni.kind}"`, `Keep "${otherCni}".`),
      )
  }
  if (gitops?.installedDigest !== undefined && gitops.engine !== spec.gitops.engine)
    problems.push(
      notYet(`changing the engine from "${gitops.engine}" to "${spec.gitops.engine}"`, `Keep "${gitops.engine}".`),
    )
  return problems
}

/** What a cluster was made with and keeps for its life. */
function distributionRefusals(
  { kubernetes, machines }: PlanContext['spec'],
  facts: PlanContext['facts'],
): readonly ProblemFields[] {
  const wantsK3s = kubernetes.distribution === 'k3s'
  const other = Object.entries(facts.kubernetes?.nodes ?? {}).find(
    ([, { kubeletVersion }]) => kubeletVersion.includes('+k3s') !== wantsK3s,
  )
  if (other !== undefined)
    return [
      {
        code: 'plan.distribution-changed',
        what: `"${other[0]}" runs ${wantsK3s ? 'Kubernetes that kubeadm set up' : 'K3s'} ${bareVersion(other[1].kubeletVersion)}, and the spec asks for "${kubernetes.distribution}"`,
        where: 'spec.kubernetes.distribution',
        remedy: 'A cluster keeps its distribution: put it back, or make another cluster and move to it.',
        retry: 'never',
      },
    ]
  if (kubernetes.distribution !== 'k3s') return []
  return machines.flatMap(({ name }): readonly ProblemFields[] => {
    const datastore = getOwn(facts.machines, name)?.host?.datastore
    if (datastore === undefined || datastore === kubernetes.datastore) return []
    return [
      {
        code: 'plan.datastore-changed',
        what: `"${name}" keeps the cluster in ${datastore}, and the spec asks for ${kubernetes.datastore}`,
        where: 'spec.kubernetes.datastore',
        remedy: `Write \`datastore: ${datastore}\`; moving to another one is not supported yet.`,
        retry: 'never',
      },
    ]
  })
}

function notYet(what: string, remedy: string): ProblemFields {
  return { code: 'plan.not-yet-supported', what: `${what} is not supported yet`, remedy, retry: 'never' }
}

function words(role: string): string {
  return role === 'control-plane' ? 'control plane' : role
}
