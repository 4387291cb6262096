import { gatewayApiOwner } from '../../distributions/k3s/gateway-api.ts'
import type { FileProblem } from '../../model/problem.ts'
import { mirrorPrefix } from '../../registry-mirror.ts'
import type { Machine } from '../cluster-spec.ts'
import { type Check, type Draft, problemAt } from '../draft.ts'
import { valueAt } from '../schema-problem.ts'
import { isInTailnet } from '../../distributions/k3s/tailnet.ts'
import { formatSubnet, numbersOf, parseAddress, parseSubnet, rangeOf, subnetOf, within } from '../ipv4.ts'

/** Parts that are fine alone and do not work together. */
export const combinations: Check = (draft) => [
  ...neighbours(draft),
  ...argocdInterval(draft),
  ...(draft.assumed.has('kubernetes')
    ? []
    : [...k3s(draft), ...tailnet(draft), ...gatewayApi(draft), ...crioMirrors(draft)]),
]

/** Without a tunnel packets of pods go straight to the node that has them, so it has to be in the same layer-2 network. */
function neighbours(draft: Draft): readonly FileProblem[] {
  const { kubernetes, network, machines } = draft.spec
  const { cni } = network
  const direct =
    cni.kind === 'cilium' && cni.routing === 'native'
      ? { field: 'routing', value: cni.routing, instead: 'tunnel' }
      : cni.kind === 'flannel' && cni.backend === 'host-gw'
        ? { field: 'backend', value: cni.backend, instead: 'vxlan' }
        : undefined
  if (direct === undefined || draft.assumed.has('cni') || machines.length < 2) return []
  const why =
    kubernetes.distribution === 'k3s' && kubernetes.tailnet !== undefined ? 'a tailnet is none' : elsewhere(machines)
  if (why === undefined) return []
  return [
    problemAt(
      draft,
      ['spec', 'network', 'cni', direct.field],
      [
        'compat.routing',
        `"${direct.value}" needs all machines in one layer-2 network, but ${why}`,
        `Write \`${direct.field}: ${direct.instead}\`.`,
      ],
    ),
  ]
}

/** Argo CD has one interval for all repositories, which its controllers read when they start. */
function argocdInterval(draft: Draft): readonly FileProblem[] {
  const path = ['spec', 'gitops', 'interval']
  if (draft.spec.gitops.engine !== 'argocd' || valueAt(draft.source.value, path) === undefined) return []
  return [
    problemAt(
      draft,
      path,
      [
        'spec.not-yet-supported',
        'interval in gitops is not yet supported with Argo CD',
        'Leave it out: Argo CD looks every two to three minutes, and at once at the end of a run.',
      ],
      'key',
    ),
  ]
}

/** Only a virtual machine tells how large its network is. */
function elsewhere(machines: readonly Machine[]): string | undefined {
  const vm = machines.find((machine) => machine.kind === 'vm')
  const address = parseAddress(vm?.address ?? '')
  if (vm === undefined || address === undefined) return undefined
  const subnet = subnetOf(address, vm.prefixLength)
  const far = machines.find((machine) => {
    const at = parseAddress(machine.address)
    return at !== undefined && !within({ first: at, last: at }, rangeOf(subnet))
  })
  return far === undefined ? undefined : `"${far.name}" (${far.address}) is not in ${formatSubnet(subnet)}`
}

function k3s(draft: Draft): readonly FileProblem[] {
  const wanted = draft.document.spec.kubernetes
  if (wanted.distribution !== 'k3s') return []
  const planes = draft.spec.machines.filter(({ role }) => role === 'control-plane')
  const problems: FileProblem[] = []
  if (wanted.datastore === 'sqlite' && planes.length > 1)
    problems.push(
      problemAt(
        draft,
        ['spec', 'kubernetes', 'datastore'],
        [
          'compat.k3s',
          `SQLite is on one machine only, but there are ${planes.length} control planes`,
          'Write `datastore: etcd`, or have one control plane.',
        ],
      ),
    )
  const { cni } = draft.document.spec.network
  const givers =
    draft.document.spec.components.metallb !== undefined || (cni.kind === 'cilium' && cni.loadBalancer !== undefined)
  if (givers && !wanted.disable.includes('servicelb'))
    problems.push(
      problemAt(
        draft,
        ['spec', 'kubernetes', 'disable'],
        ['compat.k3s', "K3s' own servicelb would give addresses to the same Services", 'Add servicelb to `disable`.'],
      ),
    )
  if (draft.document.spec.components.traefik !== undefined && !wanted.disable.includes('traefik'))
    problems.push(
      problemAt(
        draft,
        ['spec', 'kubernetes', 'disable'],
        ['compat.k3s', 'K3s brings a Traefik of its own, and there would be two', 'Add traefik to `disable`.'],
      ),
    )
  if (cni.kind === 'flannel' && cni.version !== undefined)
    problems.push(
      problemAt(
        draft,
        ['spec', 'network', 'cni', 'version'],
        ['spec.unused-field', 'K3s has Flannel inside, in a version of its own', 'Leave the version out.'],
        'key',
      ),
    )
  return problems
}

/** The Gateway API CRDs need a single owner. Where K3s has a chart just for them, the recipe disables it. */
function gatewayApi(draft: Draft): readonly FileProblem[] {
  const { kubernetes, network } = draft.spec
  if (kubernetes.distribution !== 'k3s' || network.cni.kind !== 'cilium' || !network.cni.gatewayApi) return []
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

/** CRI-O names a mirror like an image, so its requests always start with `/v2`. */
function crioMirrors(draft: Draft): readonly FileProblem[] {
  const { kubernetes, mirrors } = draft.spec
  if (kubernetes.distribution !== 'kubeadm' || kubernetes.runtime.kind !== 'crio') return []
  return Object.entries(mirrors.containerImages)
    .filter(([, mirror]) => mirrorPrefix(mirror) === undefined)
    .map(([registry]) =>
      problemAt(
        draft,
        ['spec', 'mirrors', 'containerImages', registry],
        [
          'compat.registry-mirror',
          `CRI-O cannot use the mirror of ${registry}, because its API is not served at /v2`,
          'Write a URL such as https://HOST or https://HOST/v2/PROJECT, or use containerd.',
        ],
      ),
    )
}

/** Over a tailnet every node is on it, and nothing that needs ARP works. */
function tailnet(draft: Draft): readonly FileProblem[] {
  const { kubernetes, network } = draft.spec
  if (kubernetes.distribution !== 'k3s' || kubernetes.tailnet === undefined) return []
  const subnet = parseSubnet(kubernetes.tailnet.cidr)
  const problems: FileProblem[] = []
  for (const machine of draft.spec.machines) {
    // A host's name tells nothing.
    if (kubernetes.tailnet.connection !== undefined || parseAddress(machine.address) === undefined) continue
    if (subnet === undefined || isInTailnet(machine.address, kubernetes.tailnet)) continue
    problems.push(
      problemAt(
        draft,
        [...draft.placeOf(machine), machine.kind === 'host' ? 'host' : 'address'],
        [
          'compat.tailnet',
          `"${machine.name}" (${machine.address}) is not on the tailnet ${kubernetes.tailnet.cidr}`,
          'Write its Tailscale address, as `tailscale ip -4` prints it; or name a `connection` under `tailnet`, with whose auth key it joins.',
        ],
      ),
    )
  }
  const device = kubernetes.tailnet.interface
  if (network.cni.kind === 'flannel' && (network.cni.interface ?? device) !== device)
    problems.push(
      problemAt(
        draft,
        ['spec', 'network', 'cni', 'interface'],
        [
          'compat.tailnet',
          `over a tailnet Flannel uses ${device}, not ${network.cni.interface}`,
          'Leave the interface out, or name it under `tailnet`.',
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
          'kube-vip cannot keep an address of the tailnet: ARP does not cross Tailscale',
          'Write `keptBy: external` with a balancer of your own, or have one control plane.',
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
          'addresses of the tailnet cannot be announced: ARP does not cross Tailscale',
          'Leave the pool out; use `tailscale-operator` for Services in the tailnet.',
        ],
        'key',
      ),
    )
  return problems
}
