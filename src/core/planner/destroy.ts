import { digest } from '../canonical.ts'
import { formatMinute } from '../model/backup-state.ts'
import { digestSpec, finalizePlan, type Destruction, type MachineImpact, type Plan } from '../model/plan.ts'
import type { ProblemFields } from '../model/problem.ts'
import { tailnetAfter } from '../distributions/k3s/tailnet.ts'
import { PlanDraft } from './draft.ts'
import { checkVmCopies, hiddenVm } from './preflight/index.ts'
import { destroyVm, vmLoss } from './removal.ts'
import { getOwn, type MachineView, type OwnedVm, type PlanContext } from './context.ts'

/**
 * The end of a cluster whose spec says `lifecycle: destroy`: existing machines are given back, workers first, the deploy
 * key is removed, and the VMs that carry our mark are destroyed. Whatever does not carry it is not named here.
 */
export function planDestruction(situation: PlanContext): {
  readonly plan?: Plan
  readonly problems: readonly ProblemFields[]
} {
  const problems = refusals(situation)
  if (problems.length > 0) return { problems }
  const { spec, facts, machines } = situation
  const draft = new PlanDraft()
  const used = machines.filter(isUsed)
  const ordered = [...used.filter(({ machine }) => machine.role === 'worker'), ...used.filter(isControlPlane)]
  for (const { machine, target, mark } of ordered)
    draft.add({
      id: `reset-host/${machine.name}`,
      step: { kind: 'reset-host', target, mark, cluster: spec.name },
      // One control plane after another, when no worker needs them any more.
      after: machine.role === 'control-plane' ? draft.ids('reset-host') : [],
      machine: machine.name,
      impact: 'data-loss',
      summary:
        spec.kubernetes.distribution === 'k3s'
          ? `given back: K3s and our files are removed; its packages and volumes of local-path stay${tailnetAfter(spec.kubernetes)}`
          : 'given back: kubeadm is reset and our files are removed; its packages stay',
    })
  const key = facts.gitops?.deployKey
  if (key?.registered === true)
    draft.add({
      id: `remove-deploy-key/${spec.name}`,
      step: { kind: 'remove-deploy-key', cluster: spec.name, fingerprint: key.fingerprint },
      impact: 'nothing',
      summary: `deploy key ${key.fingerprint} removed from the repository`,
    })
  for (const vm of ourVms(situation)) destroyVm(situation, draft, vm, draft.ids('reset-host'))
  return {
    plan: finalizePlan({
      cluster: spec.name,
      specDigest: digestSpec(spec),
      steps: draft.steps,
      machines: impacts(situation, draft),
      destroys: lost(situation, draft),
    }),
    problems: [],
  }
}

/** VMs with our mark, those of the spec and those that it no longer has, each once. */
function ourVms({ machines, facts, leaving }: PlanContext): readonly OwnedVm[] {
  const wanted = machines.flatMap(({ machine, vmFacts, provider }): readonly OwnedVm[] => {
    if (machine.kind !== 'vm' || vmFacts?.owner !== 'this-cluster') return []
    const connection = vmFacts.connection ?? provider?.connection
    if (connection === undefined) return []
    const { node, vmid, name, disks } = vmFacts
    return [{ connection, node, vmid, name, disks }]
  })
  const strays = [...facts.strays, ...leaving.flatMap(({ stray }) => (stray === undefined ? [] : [stray]))]
  const all = new Map([...wanted, ...strays].map((vm) => [`${vm.connection}/${vm.vmid}`, vm]))
  return [...all.values()]
}

/** An existing machine that has something of ours, or that does not say. */
function isUsed({ machine, host, skipped }: MachineView): boolean {
  if (machine.kind !== 'host' || skipped || host?.kubeadm === 'another') return false
  return host?.reachable === false || host?.kubeadm === 'this-cluster' || host?.recipeDigest !== undefined
}

function isControlPlane({ machine }: MachineView): boolean {
  return machine.role === 'control-plane'
}

/** Nothing is ended that was not looked at: what is not seen now would be left over, and nobody would know. */
function refusals(situation: PlanContext): readonly ProblemFields[] {
  const { spec, facts, machines } = situation
  const unseen = machines.filter(
    ({ machine, vm, vmFacts }) =>
      machine.kind === 'vm' &&
      vmFacts === undefined &&
      (vm === 'unseen' || getOwn(facts.machines, machine.name) === undefined),
  )
  if (facts.runner === '')
    return [
      {
        code: 'plan.destroy-unseen',
        what: `no runner has looked at ${spec.name}, so it is not known what there is to destroy`,
        remedy: 'Start a runner that is enrolled for this repository; the plan follows when it has looked.',
        retry: 'later',
      },
    ]
  const silent = unseen.map((view) => {
    const { name } = view.machine
    if (getOwn(facts.machines, name)?.hidden === true) return hiddenVm(view)
    return {
      code: 'plan.destroy-unseen',
      what: `the hypervisor did not say whether the VM of "${name}" is there`,
      where: name,
      remedy:
        'Get Proxmox to answer the runner again, then comment `/slipway plan`; or take the machine out of the file, if it is gone for good.',
      retry: 'later' as const,
    }
  })
  return [...silent, ...checkVmCopies(ourVms(situation))]
}

function lost(situation: PlanContext, draft: PlanDraft): readonly Destruction[] {
  const { spec, facts } = situation
  if (draft.ids('reset-host', 'destroy-vm').length === 0) return []
  const nodes = Object.keys(facts.kubernetes?.nodes ?? {}).length
  const seen = nodes === 0 ? 'its API did not answer when last asked' : `${nodes} ${nodes === 1 ? 'node' : 'nodes'}`
  return [
    {
      kind: 'cluster',
      name: spec.name,
      fingerprint: digest({ nodes }),
      detail: `everything in it and on its volumes, ${seen}`,
      copies: copies(situation),
    },
    ...ourVms(situation).map((vm) => vmLoss(vm)),
  ]
}

/** Of the cluster; volumes are in no backup. */
function copies({ spec, facts }: PlanContext): string {
  if (spec.backup === undefined) return 'nothing of it is backed up by Slipway'
  const { kept = 0, newest } = facts.backup ?? {}
  if (newest === undefined) return `there is no backup on runner ${facts.runner}`
  const stay = kept === 1 ? '1 backup of etcd stays' : `${kept} backups of etcd stay`
  return `${stay} on runner ${facts.runner}, the newest of ${formatMinute(newest.takenAt)}`
}

function impacts({ machines }: PlanContext, draft: PlanDraft): readonly MachineImpact[] {
  const names = new Set([
    ...machines.map(({ machine }) => machine.name),
    ...draft.steps.flatMap(({ machine }) => (machine === undefined ? [] : [machine])),
  ])
  return [...names].map((name) => {
    const last = draft.steps.filter(({ machine }) => machine === name).at(-1)
    return last === undefined
      ? { machine: name, change: 'untouched', impact: 'nothing', summary: 'nothing of ours is there' }
      : { machine: name, change: 'leaves', impact: last.impact, summary: last.summary }
  })
}
