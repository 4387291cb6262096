import { DEFAULT_KUBERNETES, k3sVersion, KUBERNETES } from '../../catalog/catalog.ts'
import type { FileProblem } from '../../base/problem.ts'
import { type Draft, problemAt } from '../../spec/draft.ts'
import { numbersOf, parseAddress, parseSubnet, rangeOf, within } from '../../base/ipv4.ts'
import { resolveClusterSettings, resolveKubelet } from '../../spec/node-settings.ts'
import type { DistributionSpec } from '../distribution-spec.ts'
import { gatewayApiOwner } from './gateway-api.ts'
import type { K3s } from '../../spec/distributions/k3s.ts'
import { isInTailnet } from './tailnet.ts'

export const k3sSpec: DistributionSpec<K3s> = {
  taintsControlPlanes: false,
  resolve: ({ tailnet, ...document }) => ({
    distribution: 'k3s',
    version: k3sVersion(document.version) ?? document.version,
    datastore: document.datastore,
    disable: document.disable,
    secretsEncryption: document.secretsEncryption,
    embeddedRegistry: document.embeddedRegistry,
    kubelet: resolveKubelet(document.kubelet),
    packages: document.packages,
    ...(document.firewall === 'managed' ? { firewall: 'managed' } : {}),
    ...resolveClusterSettings(document),
    ...(tailnet && {
      tailnet: {
        cidr: tailnet.cidr,
        interface: tailnet.interface,
        ...(tailnet.connection === undefined ? {} : { connection: tailnet.connection }),
      },
    }),
  }),
  validate: (draft, kubernetes) => [
    ...checkVersion(draft),
    ...checkPackagedComponents(draft, kubernetes),
    ...checkTailnet(draft, kubernetes),
    ...checkGatewayApi(draft, kubernetes),
    ...checkCilium(draft, kubernetes),
  ],
  nodeOverlay: ({ tailnet }) => tailnet && { name: 'the tailnet', cidr: tailnet.cidr },
}

function checkVersion(draft: Draft): readonly FileProblem[] {
  const { version } = draft.document.spec.kubernetes
  if (k3sVersion(version) !== undefined) return []
  return [
    problemAt(
      draft,
      ['spec', 'kubernetes', 'version'],
      [
        'spec.unknown-version',
        `K3s ${version} is not supported by this release`,
        `Set \`kubernetes.version\` to a supported minor (${Object.keys(KUBERNETES).join(', ')}) or an exact build of one, such as ${k3sVersion(DEFAULT_KUBERNETES)}.`,
      ],
    ),
  ]
}

function checkPackagedComponents(draft: Draft, kubernetes: K3s): readonly FileProblem[] {
  const controlPlanes = draft.spec.machines.filter(({ role }) => role === 'control-plane')
  const problems: FileProblem[] = []
  if (kubernetes.datastore === 'sqlite' && controlPlanes.length > 1)
    problems.push(
      problemAt(
        draft,
        ['spec', 'kubernetes', 'datastore'],
        [
          'compat.k3s',
          `SQLite supports one control plane, but there are ${controlPlanes.length}`,
          'Set `datastore: etcd`, or use a single control plane. Convert or rebuild a running cluster first: see "Leave SQLite" in docs/how-to/k3s.md.',
        ],
      ),
    )
  const { cni } = draft.document.spec.network
  const hasLoadBalancer =
    draft.document.spec.components.metallb !== undefined || (cni.kind === 'cilium' && cni.loadBalancer !== undefined)
  if (hasLoadBalancer && !kubernetes.disable.includes('servicelb'))
    problems.push(
      problemAt(
        draft,
        ['spec', 'kubernetes', 'disable'],
        [
          'compat.k3s',
          'the ServiceLB in K3s would compete with your load balancer for the same Services',
          'Add servicelb to `kubernetes.disable`.',
        ],
      ),
    )
  if (draft.document.spec.components.traefik !== undefined && !kubernetes.disable.includes('traefik'))
    problems.push(
      problemAt(
        draft,
        ['spec', 'kubernetes', 'disable'],
        [
          'compat.k3s',
          'K3s includes Traefik, so the traefik component would install a second copy',
          'Add traefik to `kubernetes.disable`.',
        ],
      ),
    )
  if (cni.kind === 'flannel' && cni.version !== undefined)
    problems.push(
      problemAt(
        draft,
        ['spec', 'network', 'cni', 'version'],
        ['spec.unused-field', 'K3s embeds Flannel, so its version cannot be chosen', 'Remove `network.cni.version`.'],
        'key',
      ),
    )
  return problems
}

/** The Gateway API CRDs need a single owner. Where K3s has a chart just for them, the recipe disables it. */
function checkGatewayApi(draft: Draft, kubernetes: K3s): readonly FileProblem[] {
  const { network } = draft.spec
  if (network.cni.kind !== 'cilium' || !network.cni.gatewayApi) return []
  if (gatewayApiOwner(kubernetes.version) !== 'traefik' || kubernetes.disable.includes('traefik')) return []
  return [
    problemAt(
      draft,
      ['spec', 'network', 'cni', 'gatewayApi'],
      [
        'compat.gateway-api',
        "Cilium's Gateway API and the Traefik in K3s before 1.37 install the same CRDs",
        'Add traefik to `kubernetes.disable`, or remove `gatewayApi`. On a running cluster, export your Gateways and routes first: removing Traefik can delete their CRDs.',
      ],
    ),
  ]
}

/** Earlier releases accepted these combinations, so their code is one that only warns a running cluster. */
function checkCilium(draft: Draft, { tailnet, disable }: K3s): readonly FileProblem[] {
  const { cni } = draft.spec.network
  if (cni.kind !== 'cilium') return []
  const problem = (field: string, what: string, remedy: string): readonly FileProblem[] => [
    problemAt(draft, ['spec', 'network', 'cni', field], ['compat.upstream', what, remedy]),
  ]
  return [
    // cilium#36104, tailscale#19796
    ...(tailnet === undefined
      ? []
      : problem(
          'kind',
          'Cilium uses the same packet marks as Tailscale, so some pod traffic over a tailnet is lost',
          'Create the cluster with `network.cni.kind: flannel`.',
        )),
    ...(cni.ingress && !disable.includes('traefik')
      ? problem(
          'ingress',
          "Cilium's ingress controller and the Traefik in K3s would both be the default ingress class",
          'Add traefik to `kubernetes.disable`, or remove `ingress`.',
        )
      : []),
  ]
}

/** Every node must be in the tailnet, and features that rely on ARP do not work there. */
function checkTailnet(draft: Draft, kubernetes: K3s): readonly FileProblem[] {
  const { network } = draft.spec
  if (kubernetes.tailnet === undefined) return []
  const subnet = parseSubnet(kubernetes.tailnet.cidr)
  const problems: FileProblem[] = []
  for (const machine of draft.spec.machines) {
    // With a connection, the machine can join. A hostname cannot be checked.
    if (kubernetes.tailnet.connection !== undefined || parseAddress(machine.address) === undefined) continue
    if (subnet === undefined || isInTailnet(machine.address, kubernetes.tailnet)) continue
    problems.push(
      problemAt(draft, draft.addressPath(machine), [
        'compat.tailnet',
        `"${machine.name}" (${machine.address}) is not in the tailnet ${kubernetes.tailnet.cidr}`,
        'Use its Tailscale address (`tailscale ip -4`), or set `kubernetes.tailnet.connection` so that it can join with an auth key.',
      ]),
    )
  }
  if (network.cni.kind === 'calico')
    problems.push(
      problemAt(
        draft,
        ['spec', 'network', 'cni', 'kind'],
        [
          'compat.tailnet',
          'Calico cannot run over a tailnet, because it uses the same packet marks as Tailscale',
          'Set `network.cni.kind` to flannel.',
        ],
      ),
    )
  const device = kubernetes.tailnet.interface
  if (network.cni.kind === 'flannel' && (network.cni.interface ?? device) !== device)
    problems.push(
      problemAt(
        draft,
        ['spec', 'network', 'cni', 'interface'],
        [
          'compat.tailnet',
          `in a tailnet, Flannel uses ${device}, not ${network.cni.interface}`,
          'Remove `network.cni.interface`, or set `kubernetes.tailnet.interface` to the same name.',
        ],
      ),
    )
  if (draft.spec.endpoint.keptBy === 'kube-vip')
    problems.push(
      problemAt(
        draft,
        ['spec', 'endpoint'],
        [
          'compat.tailnet',
          'kube-vip cannot serve an address in a tailnet, because Tailscale does not carry ARP',
          'Set `endpoint.managedBy: external` and run your own load balancer, or remove `endpoint` and use a single control plane.',
        ],
        'key',
      ),
    )
  const pool = network.cni.kind === 'cilium' ? network.cni.loadBalancer?.addresses[0] : undefined
  if (pool !== undefined && subnet !== undefined && within(numbersOf(pool), rangeOf(subnet)))
    problems.push(
      problemAt(
        draft,
        ['spec', 'network', 'cni', 'loadBalancer'],
        [
          'compat.tailnet',
          'tailnet addresses cannot be announced, because Tailscale does not carry ARP',
          'Remove `network.cni.loadBalancer`, and use `tailscale-operator` to expose Services in the tailnet.',
        ],
        'key',
      ),
    )
  return problems
}
