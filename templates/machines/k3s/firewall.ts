import { joinedTailnet } from '../../../src/core/distributions/k3s/tailnet.ts'
import type { FirewallRule } from '../../../src/core/model/steps/host.ts'
import type { BuiltSpec, K3s, Machine } from '../../../src/core/spec/cluster-spec.ts'
import type { FirewallProfile } from '../common/firewall.ts'

/** Without this port, Tailscale falls back to its relays. It authenticates every packet. */
const TAILSCALE: FirewallRule = { protocol: 'udp', ports: '41641', from: [], why: 'Tailscale' }

/** @see https://docs.k3s.io/installation/requirements#inbound-rules-for-k3s-nodes */
export function k3sFirewall(spec: BuiltSpec, kubernetes: K3s, machine: Machine): FirewallProfile {
  const { tailnet, datastore, embeddedRegistry } = kubernetes
  return {
    // The address of a machine that joins with an auth key is not known until it has joined.
    overlaySource: (node) => tailnet && (joinedTailnet(spec, node)?.cidr ?? `${node.address}/32`),
    withoutEtcd: datastore === 'sqlite',
    rules: (nodes) => [
      ...(embeddedRegistry ? registryRules(machine, nodes) : []),
      ...(tailnet === undefined ? flannelInterfaceRules(spec) : [TAILSCALE]),
    ],
  }
}

/** Agents serve images on the port that servers have open for the API. */
function registryRules({ role }: Machine, from: readonly string[]): readonly FirewallRule[] {
  const ports = role === 'control-plane' ? ['5001'] : ['5001', '6443']
  return ports.map((port) => ({ protocol: 'tcp', ports: port, from, why: 'embedded registry' }))
}

/** On an interface of its own, Flannel sends from addresses that the spec does not have. */
function flannelInterfaceRules({ network: { cni } }: BuiltSpec): readonly FirewallRule[] {
  if (cni.kind !== 'flannel' || cni.interface === undefined || cni.backend === 'host-gw') return []
  const ports = cni.backend === 'vxlan' ? '8472' : '51820'
  return [{ protocol: 'udp', ports, from: [], interface: cni.interface, why: 'Flannel on its own interface' }]
}
