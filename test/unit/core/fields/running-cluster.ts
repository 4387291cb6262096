import { parseClusterSpec } from '../../../../src/blueprint/spec.ts'
import { planWithFacts } from '../../../../src/blueprint/versions.ts'
import { type Facts, type MachineFacts, noFacts } from '../../../../src/core/model/facts.ts'
import { builtSpec } from '../../../../src/core/spec/built-spec.ts'
import type { BuiltSpec, Machine } from '../../../../src/core/spec/cluster-spec.ts'
import { applied, homeSpec } from '../plan-spec.ts'

export function parseDocument(document: unknown): ReturnType<typeof parseClusterSpec> {
  return parseClusterSpec(JSON.stringify(document), 'cluster.yaml', { repository: homeSpec().repository })
}

/** @throws if the document is not a valid cluster file. */
export function specOf(document: unknown): BuiltSpec {
  const { spec, problems } = parseDocument(document)
  if (spec === undefined) throw new Error(problems.map(({ what }) => what).join('; '))
  return builtSpec(spec)
}

/** The facts of a cluster that was built from this spec, with what a runner reads back from it. */
export function builtFrom(spec: BuiltSpec): Facts {
  const apply = (before: Facts): Facts => {
    const { plan, problems } = planWithFacts(spec, before)
    if (plan === undefined) throw new Error(problems.map(({ what }) => what).join('; '))
    return applied(plan, before)
  }
  // The model of the first step does not record the API server's flags, so a second plan sets them.
  const facts = apply(apply({ ...noFacts(spec.name), runner: 'closet' }))
  const { kubernetes, network, endpoint } = spec
  const isKubeadm = kubernetes.distribution === 'kubeadm'
  const node = {
    runtime: isKubeadm ? kubernetes.runtime.kind : 'containerd',
    ...(network.cni.kind === 'flannel' && { flannel: network.cni.backend }),
  } as const
  const made = {
    pods: network.pods,
    services: network.services,
    dnsDomain: network.dnsDomain,
    endpoint: `${endpoint.host}:${endpoint.port}`,
    ...(network.cni.kind === 'flannel' && { cni: 'flannel' as const }),
    ...(isKubeadm && { certSANs: endpoint.certSANs, proxyMode: kubernetes.proxyMode, maxPods: 110, featureGates: {} }),
  }
  const nodes = Object.entries(facts.kubernetes!.nodes).map(([name, one]) => [name, { ...one, ...node }] as const)
  return {
    ...facts,
    kubernetes: { ...facts.kubernetes!, made, nodes: Object.fromEntries(nodes) },
    machines: Object.fromEntries(
      spec.machines.map((one) => [one.name, readBack(spec, one, facts.machines[one.name]!)]),
    ),
  }
}

function readBack({ kubernetes, providers }: BuiltSpec, machine: Machine, { vm, host }: MachineFacts): MachineFacts {
  const { address } = machine
  const { bridge, gateway, cpuType, nameservers, user } = providers['pve']!
  const login =
    machine.kind === 'vm' ? { address, port: 22, user } : { address, port: machine.port, user: machine.user }
  const settings = {
    network: { mac: 'BC:24:11:00:00:01' },
    created: { bridge, gateway, cpuType, prefixLength: '24' },
    access: { keys: [], runnerKey: 'ssh-ed25519 AAAA', nameservers },
  }
  return {
    ...(vm && { vm: { ...vm, ...settings } }),
    host: {
      ...host!,
      login,
      os: { id: 'debian', version: '13', arch: 'amd64' },
      hostKey: machine.kind === 'host' ? machine.hostKey : `ssh-ed25519 ${machine.name}`,
      ...(kubernetes.distribution === 'k3s' &&
        machine.role === 'control-plane' && {
          datastore: kubernetes.datastore,
          secretsEncryption: kubernetes.secretsEncryption,
        }),
    },
  }
}
