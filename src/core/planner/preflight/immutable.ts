import { K3S_BACKENDS } from '../../distributions/k3s/flannel.ts'
import type { ProblemFields } from '../../model/problem.ts'
import type { Cni } from '../../spec/cluster-spec.ts'
import { parseSubnet, rangeOf, within } from '../../spec/ipv4.ts'
import { KUBELET_PODS } from '../../kubelet.ts'
import { isMember, type MachineView, type PlanContext } from '../context.ts'

/** Settings that a cluster keeps for its life: with others than those that it was made with, its machines fail one by one. */
export function checkImmutableSettings({ spec, facts, machines }: PlanContext): readonly ProblemFields[] {
  const { kubernetes, network, endpoint } = spec
  const { made } = facts.kubernetes ?? {}
  const problems: ProblemFields[] = []
  const compare = (field: string, was: string | undefined, wanted: string, same = was === wanted): void => {
    if (was === undefined || same) return
    problems.push({
      code: 'plan.fixed-at-creation',
      what: `${spec.name} was made with \`${field}\` ${was}, and the spec asks for ${wanted}`,
      where: `spec.${field}`,
      remedy: 'A cluster keeps this for its life: put it back, or make another cluster and move to it.',
      retry: 'never',
    })
  }
  for (const [range, fits] of [['pods', holds] as const, ['services', begins] as const])
    if (made?.partly === true)
      compare(`network.${range}`, partly(made[range]), network[range], fits(network[range], made[range]))
    else compare(`network.${range}`, made?.[range], network[range])
  if (kubernetes.distribution === 'kubeadm') {
    const wanted = kubernetes.runtime.kind
    const other = machines.find(
      (view) => isMember(view) && view.node?.runtime !== undefined && view.node.runtime !== wanted,
    )
    compare('kubernetes.runtime', other?.node?.runtime, wanted)
  }
  if (kubernetes.distribution === 'k3s') {
    // Without the key nobody reads the Secrets that are there; and servers that begin with it later each make one of their own.
    const encrypted = machines.find(({ host }) => host?.secretsEncryption !== undefined)?.host?.secretsEncryption
    compare('kubernetes.secretsEncryption', encrypted?.toString(), String(kubernetes.secretsEncryption))
    problems.push(...backendRefusals(network.cni, machines))
  }
  // Flannel's notes stay on nodes that somebody gave another network by hand.
  if (!(network.cni.kind in (facts.kubernetes?.components ?? {})))
    compare('network.cni.kind', made?.cni, network.cni.kind)
  compare('network.dnsDomain', made?.dnsDomain, network.dnsDomain)
  compare('endpoint', made?.endpoint, `${endpoint.host}:${endpoint.port}`)
  return problems
}

/**
 * Agents ask the servers for Flannel's back end when they start, and routes of the one before stay until the machine boots:
 * after a restart of the servers alone, pods of different machines do not reach each other.
 * @see https://docs.k3s.io/networking/basic-network-options (migrating)
 */
function backendRefusals(cni: Cni, machines: readonly MachineView[]): readonly ProblemFields[] {
  if (cni.kind !== 'flannel') return []
  const other = machines.find(
    (view) =>
      isMember(view) &&
      view.machine.role === 'control-plane' &&
      view.node?.flannel !== undefined &&
      view.node.flannel !== cni.backend,
  )
  if (other === undefined) return []
  return [
    {
      code: 'plan.flannel-backend',
      what: `K3s on "${other.machine.name}" runs Flannel with ${other.node?.flannel}, and the spec asks for ${cni.backend}: that takes a reboot of all machines, which Slipway does not do`,
      where: 'spec.network.cni.backend',
      remedy: `Put it back, or change it yourself: write \`flannel-backend: ${K3S_BACKENDS[cni.backend]}\` into /etc/rancher/k3s/config.yaml of every server, reboot all machines, servers first, and then merge this.`,
      retry: 'later',
    },
  ]
}

/** Settings that count when a cluster is made, and do no harm later: one sentence for each that differs, without an end mark. */
export function immutableSettingNotes({ spec, facts }: PlanContext): readonly string[] {
  const { kubernetes, endpoint, name } = spec
  const { made } = facts.kubernetes ?? {}
  if (kubernetes.distribution !== 'kubeadm' || made === undefined) return []
  const { certSANs, proxyMode, maxPods, featureGates } = made
  const missing = certSANs === undefined ? [] : endpoint.certSANs.filter((san) => !certSANs.includes(san))
  const differing: readonly (readonly [field: string, was: string])[] = [
    ...(missing.length === 0 ? [] : [['endpoint.certSANs', `without ${missing.join(', ')}`] as const]),
    ...(maxPods === undefined || maxPods === (kubernetes.kubelet.maxPods ?? KUBELET_PODS)
      ? []
      : [['kubernetes.kubelet.maxPods', String(maxPods)] as const]),
    ...(featureGates === undefined || gates(featureGates) === gates(kubernetes.kubelet.featureGates)
      ? []
      : [['kubernetes.kubelet.featureGates', gates(featureGates)] as const]),
    ...(proxyMode === undefined || proxyMode === kubernetes.proxyMode
      ? []
      : [['kubernetes.proxyMode', proxyMode] as const]),
  ]
  return differing.map(
    ([field, was]) => `\`${field}\` stays ${was}: ${name} was made so, and Slipway does not change it later`,
  )
}

function gates(wanted: Readonly<Record<string, boolean>>): string {
  const list = Object.entries(wanted).map(([gate, on]) => `${gate}=${on}`)
  return list.length === 0 ? 'empty' : list.sort().join(', ')
}

function partly(range: string | undefined): string | undefined {
  return range === undefined ? undefined : `around ${range}`
}

function holds(range: string, part: string | undefined): boolean {
  const [whole, inner] = [parseSubnet(range), parseSubnet(part ?? '')]
  return whole === undefined || inner === undefined || within(rangeOf(inner), rangeOf(whole))
}

/** The API's own Service has the first address of the range, and the address of DNS is counted from there. */
function begins(range: string, first: string | undefined): boolean {
  const [whole, address] = [parseSubnet(range), parseSubnet(first ?? '')]
  return whole === undefined || address === undefined || rangeOf(whole).first + 1 === rangeOf(address).first
}
