import { CA_EXPIRY_WARNING_DAYS, daysUntil, RENEW_BEFORE_DAYS } from '../certificates.ts'
import type { Step } from '../model/step.ts'
import { needsUpgrade } from './needs-upgrade.ts'
import type { PlanDraft } from './draft.ts'
import { isMember, type MachineView, type PlanContext } from './context.ts'

/**
 * Machines whose certificates end soon, one after another, control planes first, and before any node is drained. Those of
 * workers are kubeadm's own business, and ours with K3s. An upgrade renews them anyway. Soon is counted from when they were
 * looked at, so that the same facts give the same plan.
 */
export function planCertificates(situation: PlanContext, draft: PlanDraft): void {
  const { spec, facts, machines } = situation
  const ofRole = (role: MachineView['machine']['role']) => machines.filter(({ machine }) => machine.role === role)
  const workers = spec.kubernetes.distribution === 'k3s' ? ofRole('worker') : []
  for (const view of [...ofRole('control-plane'), ...workers]) {
    const until = view.host?.certificatesUntil
    if (!isMember(view) || view.skipped || until === undefined) continue
    const days = daysUntil(until, Date.parse(facts.takenAt))
    if (days > RENEW_BEFORE_DAYS || needsUpgrade(situation, view)) continue
    draft.add({
      id: `renew-certificates/${view.machine.name}`,
      step: renewal(situation, view),
      after: draft.ids('renew-certificates').slice(-1),
      machine: view.machine.name,
      impact: 'restart',
      summary: `its certificates ${days < 0 ? 'ended' : 'end'} on ${until}: ${consequence(situation, view)}`,
      uses: view.machine.role === 'control-plane' ? [`etcd:${spec.name}`] : [],
    })
  }
}

function renewal({ spec }: PlanContext, { machine, target, mark }: MachineView): Step<'renew-certificates'> {
  const k3s = machine.role === 'control-plane' ? 'server' : 'agent'
  return {
    kind: 'renew-certificates',
    target,
    mark,
    cluster: spec.name,
    ...(spec.kubernetes.distribution === 'k3s' ? { k3s } : {}),
  }
}

/** What a renewal means for the machine. */
function consequence({ spec }: PlanContext, { machine }: MachineView): string {
  if (spec.kubernetes.distribution !== 'k3s') return 'renewed, and its control plane restarts'
  return machine.role === 'control-plane'
    ? 'K3s restarts and renews them; its API server is away for a moment, its pods run on'
    : 'K3s restarts and renews them; its pods run on'
}

/**
 * Control planes whose certificates have ended: nothing else can be done before they are renewed. Members of etcd refuse one whose
 * certificate has ended, and a server of K3s cannot say that it is well, so that no gate opens for another one, whether the API
 * still answers or not.
 */
export function expiredControlPlanes({ facts, machines }: PlanContext): readonly MachineView[] {
  const answers = facts.kubernetes !== undefined
  const now = Date.parse(facts.takenAt)
  return planesOf(machines).filter((view) => {
    const until = view.host?.certificatesUntil
    if (until === undefined || (answers && (!isMember(view) || view.skipped))) return false
    // Their last day is known, and not its hour: while the API answers, they may hold until the night.
    return daysUntil(until, now) < (answers ? -1 : 0)
  })
}

function planesOf(machines: readonly MachineView[]): readonly MachineView[] {
  return machines.filter(({ machine, host }) => machine.role === 'control-plane' && host?.kubeadm === 'this-cluster')
}

/**
 * The way back for a cluster whose certificates have ended. Where those of several have, each would wait for the others to be well,
 * so that none is waited for. They still go one after another, since members of etcd that have long met go on together; all at once
 * only where none is left that others would let in, and with K3s, whose servers do not start before they find each other.
 */
export function planExpiredCertificates(situation: PlanContext, draft: PlanDraft): void {
  const { spec, machines } = situation
  const ended = expiredControlPlanes(situation)
  const all = ended.length === planesOf(machines).length
  const together = restartTogether(situation)
  for (const view of ended)
    draft.add({
      id: `renew-certificates/${view.machine.name}`,
      step: { ...renewal(situation, view), ...(all || ended.length > 1 ? { silent: true } : {}) },
      after: together ? [] : draft.ids('renew-certificates').slice(-1),
      machine: view.machine.name,
      impact: 'restart',
      summary: `its certificates ended on ${view.host?.certificatesUntil}: ${consequence(situation, view)}`,
      uses: together ? [] : [`etcd:${spec.name}`],
    })
}

function restartTogether(situation: PlanContext): boolean {
  const ended = expiredControlPlanes(situation).length
  return (
    ended === planesOf(situation.machines).length || (situation.spec.kubernetes.distribution === 'k3s' && ended > 1)
  )
}

/** What a reader has to know of certificates beside the steps. */
export function certificateNotes(situation: PlanContext): readonly string[] {
  return [...endedNotes(situation), ...authorityNotes(situation)]
}

function endedNotes(situation: PlanContext): readonly string[] {
  const { spec, facts } = situation
  if (expiredControlPlanes(situation).length === 0) return []
  const why =
    facts.kubernetes === undefined
      ? `The API of ${spec.name} does not answer, since certificates of its control plane have ended`
      : `Certificates of the control plane of ${spec.name} have ended, and nothing else is done before they are renewed`
  const workers =
    spec.kubernetes.distribution === 'k3s'
      ? 'agents get theirs then'
      : 'a worker that does not get Ready then was off too long: `kubectl delete node NAME`, and the next plan has it join anew'
  const together =
    facts.kubernetes !== undefined && restartTogether(situation) && expiredControlPlanes(situation).length > 1
  return [
    ...(together
      ? [`Control planes of ${spec.name} restart at the same time: its API may be away until they are back`]
      : []),
    `${why}; comment \`/slipway plan\` when they are renewed, for whatever else there is to do; ${workers}`,
  ]
}

/** Replacing an authority takes every node and everybody's kubeconfig with it, so a person says when. */
function authorityNotes({ spec, facts, machines }: PlanContext): readonly string[] {
  const now = Date.parse(facts.takenAt)
  const [first] = machines.flatMap(({ host }) => host?.authoritiesUntil ?? []).toSorted()
  if (first === undefined || daysUntil(first, now) > CA_EXPIRY_WARNING_DAYS) return []
  const page =
    spec.kubernetes.distribution === 'k3s'
      ? 'https://docs.k3s.io/cli/certificate'
      : 'https://kubernetes.io/docs/tasks/tls/manual-rotation-of-ca-certificates/'
  return [
    `The certificate authorities of ${spec.name} end on ${first}, and with them every certificate that they signed; nothing renews them by itself: ${page}`,
  ]
}
