import { daysUntil } from '../certificates.ts'
import { agentTokenNotes } from '../distributions/k3s/agent-token.ts'
import { certificateNotes, expiredControlPlanes } from './certificates.ts'
import { passthroughNotes } from '../providers/proxmox/devices.ts'
import { extraDiskNotes } from '../providers/proxmox/disks.ts'
import { immutableSettingNotes } from './preflight/immutable.ts'
import { pendingFixNotes } from './host-recipe.ts'
import { listNames } from './name-list.ts'
import { firewallCutoffNotes } from './removal.ts'
import { isInPlace, isClusterLost, isMember, type PlanContext } from './context.ts'
import { untestedNotes } from './untested.ts'
import { updateNotes, updatesOffNotes } from './updates.ts'

/** Time for somebody who is on holiday. */
const LOGIN_ENDS_WITHIN_DAYS = 30

const CONTROL_PLANE = 'node-role.kubernetes.io/control-plane'

/** What a reader has to know beside the steps: one sentence each, without an end mark. */
export function planNotes(situation: PlanContext): readonly string[] {
  const { foreign } = situation
  return [
    ...certificateNotes(situation),
    ...immutableSettingNotes(situation),
    ...untestedNotes(situation.spec),
    ...foreign.map(
      (name) =>
        `Node \`${name}\` was joined by hand and stays as it is; for Slipway to keep it, take it out of the cluster, reset it and add it to \`machines\``,
    ),
    ...silentNotes(situation),
    ...unansweredNotes(situation),
    ...heldNotes(situation),
    ...firewallCutoffNotes(situation),
    ...pairNotes(situation),
    ...elsewhereNotes(situation),
    ...diskNotes(situation),
    ...extraDiskNotes(situation),
    ...passthroughNotes(situation),
    ...unseenNotes(situation),
    ...copyNotes(situation),
    ...nowhereNotes(situation),
    ...loginNotes(situation),
    ...agentTokenNotes(situation),
    ...updateNotes(situation),
    ...updatesOffNotes(situation),
    ...pendingFixNotes(situation),
  ]
}

/** kubeadm keeps pods off control planes of a cluster that has workers, and nobody takes that back when the last one leaves. */
function nowhereNotes({ spec, machines, foreign }: PlanContext): readonly string[] {
  const kept = ({ node }: PlanContext['machines'][number]): boolean =>
    node?.taints.some(({ key, effect }) => key === CONTROL_PLANE && effect === 'NoSchedule') === true
  const others = foreign.length > 0 || machines.some(({ machine }) => machine.role === 'worker')
  if (others || machines.length === 0 || !machines.every(kept)) return []
  return [
    `No machine of ${spec.name} takes pods without workers; to let control planes take them: \`kubectl taint nodes --all ${CONTROL_PLANE}:NoSchedule-\``,
  ]
}

/** The plan is one for a new cluster then, and whoever reads it must not take it for what is left to do. */
function silentNotes(situation: PlanContext): readonly string[] {
  const { spec, facts, first } = situation
  if (facts.apiSilent !== true || expiredControlPlanes(situation).length > 0) return []
  if (isClusterLost(situation))
    return [
      `There was a cluster ${spec.name}, and ${first?.machine.name} has nothing of it: this plan starts an empty one in its place; to have back what was in it, do not run this, but restore a backup: \`slipway backup restore ${spec.name}\``,
    ]
  return [
    `There is a cluster ${spec.name} already, and its API did not answer: machines that are in it keep their settings and their Kubernetes; comment \`/slipway plan\` when it does, for whatever else there is to do; a setting that keeps it silent has to be taken back on the machine itself`,
  ]
}

/** A machine that nobody could look at may hold anything, another cluster too. */
function unansweredNotes({ machines }: PlanContext): readonly string[] {
  const names = machines
    .filter(
      (view) => view.machine.kind === 'host' && !view.skipped && !isMember(view) && view.host?.reachable === false,
    )
    .map(({ machine }) => `${machine.name} (${machine.address})`)
  if (names.length === 0) return []
  return [
    `${listNames(names)} did not answer SSH: what is on ${names.length === 1 ? 'it' : 'them'} shows when the run gets there, which stops before it touches another cluster`,
  ]
}

function heldNotes({ spec, held }: PlanContext): readonly string[] {
  if (held.length === 0) return []
  return [
    `Out of the cluster goes nobody while the API of ${spec.name} does not answer: ${listNames(held)}; comment \`/slipway plan\` when it does`,
  ]
}

/** Two members of etcd are no more than one: it stops when either is away. */
function pairNotes({ spec, machines, leaving }: PlanContext): readonly string[] {
  const planes = machines.filter(({ machine }) => machine.role === 'control-plane')
  const changes = planes.some((view) => !isMember(view)) || leaving.some(({ node }) => node?.role === 'control-plane')
  if (planes.length !== 2 || !changes) return []
  return [`With two control planes ${spec.name} stops when either of them does; three bear the loss of one`]
}

function elsewhereNotes({ machines }: PlanContext): readonly string[] {
  return machines
    .filter(isInPlace)
    .flatMap(({ machine, vmFacts }) =>
      machine.kind === 'vm' && vmFacts !== undefined && vmFacts.node !== machine.node
        ? [
            `${machine.name} runs on ${vmFacts.node} and stays there, although the file says ${machine.node}; migrate it in Proxmox VE, or correct the file`,
          ]
        : [],
    )
}

/** A template may have brought it, or somebody has enlarged it in Proxmox. */
function diskNotes({ machines }: PlanContext): readonly string[] {
  return machines.filter(isInPlace).flatMap(({ machine, vmFacts }) => {
    const has = vmFacts?.disks[0]?.sizeGiB ?? 0
    return machine.kind === 'vm' && has > machine.diskGiB
      ? [
          `The disk of ${machine.name} has ${has} GiB and stays so, although the file says ${machine.diskGiB} GiB; disks only grow`,
        ]
      : []
  })
}

function unseenNotes({ machines }: PlanContext): readonly string[] {
  const unseen = machines.filter(({ vm, skipped }) => vm === 'unseen' && !skipped).map(({ machine }) => machine.name)
  if (unseen.length === 0) return []
  return [
    `Proxmox did not tell the size of ${listNames(unseen)}: what the file changes there needs another plan once it does`,
  ]
}

/** Machines that were logged in on one day are lost on one day, and with three servers the cluster. */
function loginNotes({ facts, machines }: PlanContext): readonly string[] {
  const ends = machines.flatMap(({ machine: { name }, host }) => {
    const day = host?.tailnetUntil
    return day === undefined || daysUntil(day, Date.parse(facts.takenAt)) > LOGIN_ENDS_WITHIN_DAYS
      ? []
      : [{ name, day }]
  })
  const first = ends.map(({ day }) => day).toSorted()[0]
  if (first === undefined) return []
  return [
    `From ${first} on nothing reaches ${listNames(ends.map(({ name }) => name))}, whose login to the tailnet ends; switch off key expiry among the tailnet's machines`,
  ]
}

function copyNotes({ facts, machines }: PlanContext): readonly string[] {
  const inPlace = new Set(machines.filter(isInPlace).map(({ machine }) => machine.name))
  return facts.strays
    .filter(({ name }) => inPlace.has(name))
    .map(
      ({ name, vmid, node }) =>
        `VM ${vmid} on ${node} is a copy of ${name} and is left alone; take the line that begins with "slipway:" out of its notes`,
    )
}
