import type { NodeFacts } from '../model/facts.ts'
import { labelsOf, SHARING_LABEL } from '../gpus.ts'
import type { Taint } from '../spec/cluster-spec.ts'
import type { Step, StepId } from '../model/step.ts'
import { joinedTailnet } from '../distributions/k3s/tailnet.ts'
import { byCodeUnit, type PlanDraft } from './draft.ts'
import { initId, joinId } from './step-ids.ts'
import { isClusterLost, isMember, getOwn, type MachineView, type PlanContext } from './context.ts'

/** The first control plane, when there is no cluster yet. */
export function planInit(situation: PlanContext, draft: PlanDraft): void {
  const { spec, facts, first } = situation
  if (facts.kubernetes !== undefined || first === undefined) return
  const lost = isClusterLost(situation)
  draft.add({
    id: initId(situation),
    step: initStep(situation, first),
    machine: first.machine.name,
    impact: lost ? 'data-loss' : 'nothing',
    summary: `starts ${lost ? `an empty cluster in the place of ${spec.name}, which is lost` : 'the cluster'}: Kubernetes ${spec.kubernetes.version}`,
    uses: [`etcd:${spec.name}`],
  })
}

function initStep(situation: PlanContext, first: MachineView): Step {
  const { spec, blueprint } = situation
  const common = { ...membership(spec, first), ...(isClusterLost(situation) ? { anew: true as const } : {}) }
  const { name } = first.machine
  if (spec.kubernetes.distribution === 'k3s')
    return {
      kind: 'init-k3s',
      ...common,
      config: getOwn(blueprint.k3s ?? {}, name)?.init ?? {},
      ...nodeInterface(spec, first),
    }
  const documents = getOwn(blueprint.kubeadm, name)
  return {
    kind: 'init-control-plane',
    ...common,
    config: documents?.config ?? [],
    files: documents?.files ?? [],
  }
}

function joinStep({ spec, blueprint }: PlanContext, view: MachineView): Step {
  const common = membership(spec, view)
  const { name, role } = view.machine
  if (spec.kubernetes.distribution === 'k3s')
    return {
      kind: 'join-k3s',
      ...common,
      role,
      config: getOwn(blueprint.k3s ?? {}, name)?.join ?? {},
      ...nodeInterface(spec, view),
    }
  const documents = getOwn(blueprint.kubeadm, name)
  return {
    kind: 'join-node',
    ...common,
    role,
    config: documents?.join ?? documents?.config ?? [],
    files: documents?.files ?? [],
  }
}

function nodeInterface(spec: PlanContext['spec'], { machine }: MachineView): { readonly nodeInterface?: string } {
  const tailnet = joinedTailnet(spec, machine)
  return tailnet === undefined ? {} : { nodeInterface: tailnet.interface }
}

function membership({ name, kubernetes, endpoint }: PlanContext['spec'], { target, mark }: MachineView) {
  return {
    target,
    mark,
    cluster: name,
    kubernetesVersion: kubernetes.version,
    endpoint: { host: endpoint.host, port: endpoint.port },
  }
}

/**
 * Machines that are not in the cluster yet, or not wholly. Workers join side by side as soon as the API answers; control
 * planes one after another, because etcd takes one learner at a time.
 */
export function planJoins(situation: PlanContext, draft: PlanDraft): void {
  const { spec } = situation
  let previous: string | undefined
  for (const view of situation.machines) {
    const { machine } = view
    if (isMember(view) && !isCutOff(view, situation)) continue
    if (view.skipped || (view === situation.first && draft.has(initId(situation)))) continue
    const controlPlane = machine.role === 'control-plane'
    const id = joinId(situation, machine.name)
    draft.add({
      id,
      step: joinStep(situation, view),
      // A kubelet must not be newer than the API servers, and etcd does one thing at a time.
      after: [
        initId(situation),
        ...draft.ids('uncordon-node'),
        ...(controlPlane ? draft.ids('remove-node') : []),
        ...(controlPlane && previous !== undefined ? [previous] : []),
        ...(controlPlane ? openings(situation) : []),
      ],
      machine: machine.name,
      impact: 'nothing',
      summary: controlPlane ? 'joins as control plane' : 'joins as worker',
      uses: controlPlane ? [`etcd:${spec.name}`] : [],
    })
    if (controlPlane) previous = id
  }
}

/**
 * Those that are in let another control plane to their etcd when their firewall knows it, and K3s takes none whose settings
 * differ from theirs. One that is away holds up nobody.
 */
function openings({ machines }: PlanContext): readonly StepId[] {
  return machines
    .filter((view) => isMember(view) && view.machine.role === 'control-plane' && view.host?.reachable === true)
    .map(({ machine }): StepId => `prepare-host/${machine.name}`)
}

/**
 * A member that did not get wholly in, although its Node shows. It has to be joined to a control plane that is in: the only
 * one has nobody but itself, and stays as it is.
 */
function isCutOff(view: MachineView, { machines }: PlanContext): boolean {
  const isWhole = (other: MachineView): boolean => isMember(other) && other.host?.joining !== true
  return (
    view.host?.joining === true &&
    machines.some((other) => other !== view && other.machine.role === 'control-plane' && isWhole(other))
  )
}

/** Labels and taints that differ. What others have put on a node stays. */
export function planLabels(situation: PlanContext, draft: PlanDraft): void {
  for (const view of situation.machines) {
    if (view.skipped && !isMember(view)) continue
    const { machine } = view
    const node = isMember(view) ? view.node : undefined
    const { removeLabels, removeTaints } = superfluous(view, node)
    const { taints } = machine
    const labels = labelsOf(machine)
    if (upToDate(view, node) && removeLabels.length === 0 && removeTaints.length === 0) continue
    draft.add({
      id: `label-node/${machine.name}`,
      step: {
        kind: 'label-node',
        cluster: situation.spec.name,
        node: machine.name,
        labels,
        removeLabels,
        taints,
        removeTaints,
      },
      machine: machine.name,
      impact: node === undefined ? 'nothing' : evicts(taints, node) ? 'drain' : 'live',
      summary: labelSummary(view, node, removeLabels, removeTaints),
    })
  }
}

/** Names that belong to Kubernetes itself or to a vendor's operator: never taken away, whatever a list on the node says. */
const PROTECTED_LABELS = /(^|\.)(kubernetes\.io|k8s\.io|nvidia\.com)\//
const PROTECTED_TAINTS = /(^|\.)(kubernetes\.io|k8s\.io)\//

function superfluous({ machine }: MachineView, node: NodeFacts | undefined) {
  if (node === undefined) return { removeLabels: [], removeTaints: [] }
  return {
    removeLabels: node.managedLabels
      .filter((key) => !Object.hasOwn(labelsOf(machine), key) && Object.hasOwn(node.labels, key))
      .filter((key) => key === SHARING_LABEL || !PROTECTED_LABELS.test(key))
      .sort(byCodeUnit),
    removeTaints: node.taints
      .filter(({ key }) => node.managedTaints.includes(key) && !PROTECTED_TAINTS.test(key))
      .filter((taint) => !machine.taints.some((wanted) => wanted.key === taint.key && wanted.effect === taint.effect))
      .map(({ key, effect }) => ({ key, effect }))
      .sort((a, b) => byCodeUnit(`${a.key}:${a.effect}`, `${b.key}:${b.effect}`)),
  }
}

function upToDate({ machine }: MachineView, node: NodeFacts | undefined): boolean {
  const labels = Object.entries(labelsOf(machine))
  if (node === undefined) return labels.length === 0 && machine.taints.length === 0
  return (
    labels.every(([key, value]) => getOwn(node.labels, key) === value && node.managedLabels.includes(key)) &&
    machine.taints.every((taint) => hasTaint(node, taint) && node.managedTaints.includes(taint.key))
  )
}

function hasTaint(node: NodeFacts, { key, value, effect }: Taint): boolean {
  return node.taints.some((t) => t.key === key && (t.value ?? '') === (value ?? '') && t.effect === effect)
}

/** A new `NoExecute` taint sends away the pods that do not tolerate it. */
function evicts(taints: readonly Taint[], node: NodeFacts): boolean {
  return taints.some((taint) => taint.effect === 'NoExecute' && !hasTaint(node, taint))
}

function labelSummary(
  { machine }: MachineView,
  node: NodeFacts | undefined,
  removeLabels: readonly string[],
  removeTaints: readonly { readonly key: string; readonly effect: string }[],
): string {
  const labels = Object.entries(labelsOf(machine))
    .filter(([key, value]) => node === undefined || getOwn(node.labels, key) !== value)
    .sort(([a], [b]) => byCodeUnit(a, b))
  const taints = machine.taints.filter((taint) => node === undefined || !hasTaint(node, taint))
  const parts = [
    ...labels.map(([key, value]) => `label ${key}=${value}`),
    ...removeLabels.map((key) => `label ${key} removed`),
    ...taints.map(({ key, value, effect }) => `taint ${key}${value === undefined ? '' : `=${value}`}:${effect}`),
    ...removeTaints.map(({ key, effect }) => `taint ${key}:${effect} removed`),
  ]
  return parts.length === 0 ? 'labels and taints taken into care' : parts.join(', ')
}

/** Last of all, and only after something was done: everything is Ready. */
export function planAwait(situation: PlanContext, draft: PlanDraft): void {
  const { spec, machines } = situation
  if (draft.steps.length === 0) return
  draft.add({
    id: `await-cluster/${spec.name}`,
    step: {
      kind: 'await-cluster',
      cluster: spec.name,
      // One that may be away at any time is not waited for.
      nodes: machines.filter(({ machine }) => !machine.optional).map(({ machine }) => machine.name),
    },
    after: draft.ends,
    impact: 'nothing',
    summary: machines.some(({ machine }) => machine.optional)
      ? 'every node that is not optional is Ready and the cluster answers'
      : 'every node is Ready and the cluster answers',
  })
}
