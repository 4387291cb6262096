import { CHARTS, type ChartName, chartVersion } from '../../catalog/catalog.ts'
import type { FileProblem } from '../../model/problem.ts'
import type { ClusterSpec } from '../cluster-spec.ts'
import { type Check, type Draft, problemAt } from '../draft.ts'
import {
  loadBalancerProvider,
  hostNames,
  ingressProvider,
  ingressIssuer,
  hasCertificate,
  issuersOf,
  jupyterHost,
  servicePool,
} from '../exposure.ts'
import { numbersOf, parseAddress, within } from '../ipv4.ts'
import type { Path } from '../source-text.ts'

type Components = ClusterSpec['components']

/** What runs on a cluster needs what others of it bring, and some do the same thing twice. */
export const components: Check = (draft) => {
  // Everything here depends on what K3s has inside, or on who gives addresses.
  if (draft.assumed.has('kubernetes') || draft.assumed.has('cni')) return []
  return [
    ...twice(draft),
    ...chartVersions(draft),
    ...certificates(draft),
    ...provable(draft),
    ...addressed(draft),
    ...served(draft),
    ...rancher(draft),
    ...tcpEntries(draft),
    ...volumes(draft),
    ...metrics(draft),
    ...notebooks(draft),
  ]
}

const at = (...path: Path): Path => ['spec', 'components', ...path]

/** A problem at the name of a field. */
function refuse(draft: Draft, path: Path, what: string, remedy: string): FileProblem {
  return problemAt(draft, path, ['compat.components', what, remedy], 'key')
}

function twice(draft: Draft): readonly FileProblem[] {
  const { components: wanted, network, kubernetes } = draft.spec
  const ciliumPool = network.cni.kind === 'cilium' && network.cni.loadBalancer !== undefined
  const givers = [
    ...(ciliumPool ? ["Cilium's pool"] : []),
    ...(wanted.metallb === undefined ? [] : ['MetalLB']),
    ...((wanted['kube-vip']?.services.length ?? 0) > 0 ? ['kube-vip'] : []),
  ]
  return [
    ...(wanted['gpu-operator'] !== undefined && wanted['gpu-device-plugin'] !== undefined
      ? [
          refuse(
            draft,
            at('gpu-device-plugin'),
            'the GPU operator brings a device plugin of its own',
            'Keep one of the two: the plugin alone is enough for most labs.',
          ),
        ]
      : []),
    ...(wanted.dcgm !== undefined && wanted['gpu-operator']?.dcgm === true
      ? [
          refuse(
            draft,
            at('dcgm'),
            'the GPU operator exports GPU metrics already, and each would be counted twice',
            'Leave `dcgm` out.',
          ),
        ]
      : []),
    ...(givers.length > 1
      ? [
          refuse(
            draft,
            at(wanted.metallb === undefined ? 'kube-vip' : 'metallb'),
            `${givers.join(' and ')} would both give addresses to the same Services`,
            'Keep one of them.',
          ),
        ]
      : []),
    ...(wanted.metallb !== undefined && kubernetes.distribution !== 'k3s' && kubernetes.proxyMode === 'ipvs'
      ? [
          refuse(
            draft,
            at('metallb'),
            'with kube-proxy in mode ipvs every node answers for the addresses that MetalLB gives out',
            'Write `proxyMode: nftables` under `kubernetes`.',
          ),
        ]
      : []),
  ]
}

/** The chart behind a component that takes a version. */
const CHART_OF: Partial<Record<keyof Components, ChartName>> = {
  authentik: 'authentik',
  cephfs: 'ceph-csi-cephfs',
  'cert-manager': 'cert-manager',
  'external-dns': 'external-dns',
  'gpu-operator': 'gpu-operator',
  jupyterhub: 'jupyterhub',
  metallb: 'metallb',
  'metrics-server': 'metrics-server',
  monitoring: 'kube-prometheus-stack',
  nfs: 'csi-driver-nfs',
  postgresql: 'cloudnative-pg',
  rancher: 'rancher',
  'tailscale-operator': 'tailscale-operator',
  traefik: 'traefik',
}

function chartVersions(draft: Draft): readonly FileProblem[] {
  const wanted: Readonly<Record<string, unknown>> = draft.spec.components
  return Object.entries(CHART_OF).flatMap(([name, chart]) => {
    const version = (wanted[name] as { readonly version?: string } | undefined)?.version
    if (chartVersion(chart, version) !== undefined) return []
    return [
      problemAt(draft, at(name, 'version'), [
        'spec.unknown-version',
        `this release knows the settings of chart ${chart} ${CHARTS[chart].version}, and those of ${version} may be others`,
        'Leave the version out, or name a release of the same series in full.',
      ]),
    ]
  })
}

function certificates(draft: Draft): readonly FileProblem[] {
  const wanted = draft.spec.components['cert-manager']
  const issuer = wanted?.issuer
  const problems: FileProblem[] = []
  if (issuer?.dns01 !== undefined && issuer.acme === undefined)
    problems.push(
      refuse(
        draft,
        at('cert-manager', 'issuer', 'dns01'),
        'dns01 proves names to an ACME directory, but none is named',
        'Add `acme: letsencrypt`.',
      ),
    )
  if (issuer?.acme !== undefined && issuer.dns01 === undefined && typeof ingressProvider(draft.spec) !== 'object')
    problems.push(
      refuse(
        draft,
        at('cert-manager', 'issuer', 'acme'),
        'names are proved by DNS or over HTTP, but neither `dns01` nor anything that serves Ingresses is there',
        'Add `dns01`, which works inside a LAN, or `traefik`.',
      ),
    )
  if ((wanted?.certificates.length ?? 0) > 0 && issuersOf(draft.spec).length === 0)
    problems.push(
      refuse(
        draft,
        at('cert-manager', 'certificates'),
        'there is nobody to sign these certificates',
        'Add an `issuer` with `acme` or `selfSigned: true`.',
      ),
    )
  return problems
}

interface CertifiedName {
  readonly name: string
  readonly path: Path
  /** Whether who asks for it over HTTP would be answered by somebody else than the one who proves it. */
  readonly elsewhere?: boolean
}

/** An ACME directory signs only what is proved to it; a certificate with another name is waited for for ever. */
function provable(draft: Draft): readonly FileProblem[] {
  const { components: wanted } = draft.spec
  const issuer = wanted['cert-manager']?.issuer
  const server = ingressProvider(draft.spec)
  // Without either way none is proved, which is said elsewhere.
  if (issuer?.acme === undefined || (issuer.dns01 === undefined && typeof server !== 'object')) return []
  const zone = issuer.dns01?.zone
  return certifiedNames(draft, typeof server === 'object').flatMap(({ name, path, elsewhere = false }) => {
    if (zone === undefined)
      return name.startsWith('*.') || elsewhere
        ? [
            problemAt(draft, path, [
              'compat.components',
              `only DNS can prove ${name} to ${issuer.acme}`,
              'Add `dns01` to the issuer of `cert-manager`.',
            ]),
          ]
        : []
    if (`.${name.replace(/^\*\./, '')}`.endsWith(`.${zone}`)) return []
    return [
      problemAt(draft, path, [
        'compat.components',
        `${name} is not in ${zone}, the only zone where names are proved to ${issuer.acme}`,
        'Take a name of that zone.',
      ]),
    ]
  })
}

function certifiedNames(draft: Draft, byIngress: boolean): readonly CertifiedName[] {
  const { 'cert-manager': certManager, gateway } = draft.spec.components
  const issuesForIngress = byIngress && ingressIssuer(draft.spec) === issuersOf(draft.spec)[0]
  return [
    ...(certManager?.certificates ?? []).flatMap(({ dnsNames }, i) =>
      dnsNames.map((name, j) => ({ name, path: at('cert-manager', 'certificates', i, 'dnsNames', j) })),
    ),
    ...(gateway?.hosts ?? []).map((name, i) => ({ name, path: at('gateway', 'hosts', i), elsewhere: true })),
    ...(issuesForIngress ? hostNames(draft.spec).map(({ host, field }) => ({ name: host, path: at(...field) })) : []),
  ]
}

/** A Service for the LAN, with the address that it asks for. */
interface Exposed {
  readonly name: string
  readonly path: Path
  readonly address?: string | undefined
}

/** Services that nobody gives an address wait for one for ever, and so does whoever installed them. */
function addressed(draft: Draft): readonly FileProblem[] {
  const { components: wanted, network, machines } = draft.spec
  const { traefik, gateway } = wanted
  const cilium = network.cni.kind === 'cilium' ? network.cni : undefined
  const services: readonly Exposed[] = [
    ...(traefik === undefined ? [] : [{ name: 'Traefik', path: at('traefik'), address: traefik.address }]),
    ...(gateway === undefined || cilium?.gatewayApi !== true
      ? []
      : [{ name: 'the Gateway', path: at('gateway'), address: gateway.address }]),
    ...(cilium?.ingress === true ? [{ name: "Cilium's Ingresses", path: ['spec', 'network', 'cni', 'ingress'] }] : []),
  ]
  const giver = loadBalancerProvider(draft.spec)
  const isGiven = (address: string): boolean => {
    if (giver === 'servicelb') return !draft.complete || machines.some((machine) => machine.address === address)
    const number = parseAddress(address) ?? 0
    return servicePool(draft.spec).some((range) => within({ first: number, last: number }, numbersOf(range)))
  }
  return services.flatMap(({ name, path, address }, i) => {
    if (giver === undefined)
      return [
        refuse(
          draft,
          path,
          `nobody gives the Service of ${name} an address`,
          'Add `metallb`, or `loadBalancer` to Cilium, with free addresses of the LAN.',
        ),
      ]
    if (address === undefined) return []
    const before = services.slice(0, i).find((other) => other.address === address)
    const wrong = !isGiven(address)
      ? giver === 'servicelb'
        ? ([
            `K3s gives Services the addresses of its nodes, and ${address} is none of them`,
            'Name the address of a machine, or leave it out.',
          ] as const)
        : ([`${address} is not among the addresses for Services`, 'Take one of those, or leave it out.'] as const)
      : before === undefined
        ? undefined
        : ([`${address} is the address of ${before.name} already`, 'Take another one, or leave it out.'] as const)
    return wrong === undefined ? [] : [problemAt(draft, [...path, 'address'], ['compat.components', ...wrong])]
  })
}

/** Host names need somebody who serves them. */
function served(draft: Draft): readonly FileProblem[] {
  const { components: wanted } = draft.spec
  const { traefik, ingress } = wanted
  const problems: FileProblem[] = []
  if (ingress?.class === 'gateway' && wanted.gateway === undefined)
    problems.push(refuse(draft, at('ingress', 'class'), 'there is no Gateway to serve them', 'Add `gateway`.'))
  if (ingress?.class === 'traefik' && traefik === undefined && !isInside(draft, 'traefik'))
    problems.push(refuse(draft, at('ingress', 'class'), 'there is no Traefik to serve them', 'Add `traefik`.'))
  const { cni } = draft.spec.network
  if (ingress?.class === 'cilium' && !(cni.kind === 'cilium' && cni.ingress))
    problems.push(
      refuse(
        draft,
        at('ingress', 'class'),
        'Cilium serves no Ingresses here',
        'Write `ingress: true` under `network.cni`.',
      ),
    )
  if (wanted.gateway !== undefined && !(cni.kind === 'cilium' && cni.gatewayApi))
    problems.push(
      refuse(
        draft,
        at('gateway'),
        'Cilium serves no Gateways here',
        'Write `kind: cilium` and `gatewayApi: true` under `network.cni`.',
      ),
    )
  if ((wanted.gateway?.hosts.length ?? 0) > 0 && issuersOf(draft.spec).length === 0)
    problems.push(
      refuse(
        draft,
        at('gateway', 'hosts'),
        'there is nobody to sign a certificate for these names',
        'Add `cert-manager` with an `issuer`, or leave them out: names are then served over HTTP only.',
      ),
    )
  const hosts = hostNames(draft.spec)
  if (ingressProvider(draft.spec) === undefined)
    for (const { component, field } of hosts)
      problems.push(
        refuse(
          draft,
          at(...field),
          'nothing here serves host names',
          component === 'monitoring' || component === 'jupyterhub'
            ? 'Add `traefik`, or leave the name out and use `kubectl port-forward`.'
            : 'Add `traefik`.',
        ),
      )
  for (const [i, { host, field }] of hosts.entries()) {
    const other = hosts.slice(0, i).find((one) => one.host === host)
    if (other !== undefined)
      problems.push(
        refuse(draft, at(...field), `${host} is the host name of ${other.component} already`, 'Take another one.'),
      )
  }
  return problems
}

/** Rancher sends everybody from HTTP to HTTPS, and installs a Fleet over the one that is there. */
function rancher(draft: Draft): readonly FileProblem[] {
  const { components: wanted, gitops } = draft.spec
  const host = wanted.rancher?.host
  if (host === undefined) return []
  const server = ingressProvider(draft.spec)
  return [
    ...(server === undefined || hasCertificate(draft.spec, host)
      ? []
      : [
          refuse(
            draft,
            at('rancher', 'host'),
            'Rancher answers over HTTPS only, and this name has no certificate',
            server === 'gateway'
              ? `Add ${host} to the \`hosts\` of \`gateway\`.`
              : 'Add `cert-manager` with an `issuer`, and name that as `issuer` under `ingress`.',
          ),
        ]),
    ...(gitops.engine === 'fleet'
      ? [
          problemAt(
            draft,
            at('rancher'),
            [
              'spec.not-yet-supported',
              'Rancher brings a Fleet of its own, which would replace the one that this cluster follows',
              'Take another `engine`, or leave Rancher out.',
            ],
            'key',
          ),
        ]
      : []),
  ]
}

/** Entry points that Traefik has already, by name and by port. */
const TRAEFIK_HAS = { names: ['web', 'websecure', 'traefik', 'metrics'], ports: [80, 443] }
/** Longest name of a port in Kubernetes. */
const PORT_NAME = 15

function tcpEntries(draft: Draft): readonly FileProblem[] {
  const entries = draft.spec.components.traefik?.tcp ?? []
  return entries.flatMap(({ name, port }, i) => {
    const before = entries.slice(0, i)
    const wrong =
      TRAEFIK_HAS.names.includes(name) || before.some((other) => other.name === name)
        ? `there is an entry point "${name}" already`
        : name.length > PORT_NAME
          ? `"${name}" is longer than the ${PORT_NAME} characters that the name of a port may have`
          : TRAEFIK_HAS.ports.includes(port) || before.some((other) => other.port === port)
            ? `port ${port} has an entry point already`
            : undefined
    return wrong === undefined
      ? []
      : [problemAt(draft, at('traefik', 'tcp', i), ['compat.components', wrong, 'Choose another one.'])]
  })
}

interface NamedClass {
  readonly name: string
  readonly default: boolean
  readonly path: Path
}

function volumes(draft: Draft): readonly FileProblem[] {
  const { components: wanted } = draft.spec
  const inside = isInside(draft, 'local-storage')
  const classes = classesOf(wanted)
  const problems: FileProblem[] = []
  const defaults = classes.filter((one) => one.default)
  const second = defaults[inside ? 0 : 1]
  if (second !== undefined)
    problems.push(
      refuse(
        draft,
        second.path,
        inside
          ? `storage class "${second.name}" and K3s' own "local-path" are both the default`
          : `storage classes ${defaults.map(({ name }) => `"${name}"`).join(' and ')} are both the default`,
        inside
          ? 'Add local-storage to `disable`, or write `default: false`: claims that name no class would get either.'
          : 'Mark one of them; claims that name no class would get either.',
      ),
    )
  const names = [...(inside ? ['local-path'] : []), ...classes.map(({ name }) => name)]
  for (const [i, { name, path }] of classes.entries())
    if (names.indexOf(name) < i + (inside ? 1 : 0))
      problems.push(refuse(draft, path, `there is a storage class "${name}" already`, 'Give this one another name.'))
  for (const name of ['monitoring', 'postgresql', 'authentik', 'valkey'] as const) {
    const storage = wanted[name]?.storage
    if (storage !== undefined && storage.class === undefined && defaults.length === 0 && !inside)
      problems.push(
        refuse(
          draft,
          at(name, 'storage'),
          'no storage class is the default, so this volume would be waited for for ever',
          'Name its `class`, or mark one as `default: true`.',
        ),
      )
  }
  if (wanted.postgresql !== undefined && wanted.postgresql.storage === undefined)
    problems.push(refuse(draft, at('postgresql'), 'PostgreSQL needs a volume', 'Add e.g. `storage: { size: 20Gi }`.'))
  if (wanted.authentik !== undefined && (wanted.authentik.storage ?? wanted.postgresql?.storage) === undefined)
    problems.push(
      refuse(draft, at('authentik'), 'the database of Authentik needs a volume', 'Add e.g. `storage: { size: 5Gi }`.'),
    )
  return problems
}

function classesOf(wanted: Components): readonly NamedClass[] {
  const single = (['nfs', 'local-path', 'scratch'] as const).flatMap((component) => {
    const settings = wanted[component]
    return settings === undefined ? [] : [{ name: settings.class, default: settings.default, path: at(component) }]
  })
  return [
    ...(wanted.cephfs?.classes ?? []).map((one, i) => ({ ...one, path: at('cephfs', 'classes', i) })),
    ...single,
    ...(wanted['storage-classes'] ?? []).map((one, i) => ({ ...one, path: at('storage-classes', i) })),
  ]
}

function metrics(draft: Draft): readonly FileProblem[] {
  const wanted = draft.spec.components['metrics-server']
  if (wanted === undefined) return []
  if (isInside(draft, 'metrics-server'))
    return [refuse(draft, at('metrics-server'), 'K3s has metrics-server inside', 'Leave it out.')]
  if (draft.spec.kubernetes.distribution !== 'kubeadm' || wanted.insecureKubeletTls) return []
  return [
    refuse(
      draft,
      at('metrics-server'),
      "kubeadm's kubelets sign their own certificates, which metrics-server does not take",
      'Write `insecureKubeletTls: true`: it then asks them without checking who answers.',
    ),
  ]
}

function notebooks(draft: Draft): readonly FileProblem[] {
  const { components: wanted, gitops } = draft.spec
  const { jupyterhub } = wanted
  if (jupyterhub === undefined) return []
  const problems: FileProblem[] = []
  const add = (path: Path, what: string, remedy: string) =>
    problems.push(refuse(draft, at('jupyterhub', ...path), what, remedy))
  // It renders charts without looking at the cluster, where this one finds its token again.
  if (gitops.engine === 'argocd')
    add([], 'Argo CD would give JupyterHub another token again and again, and restart it', 'Use Flux or Fleet.')
  if (jupyterhub.auth === 'oauth' && jupyterhub.oauth === undefined)
    add(['auth'], 'nobody is named with whom people sign in', 'Add `oauth` with the addresses of the provider.')
  if (jupyterhub.auth !== 'oauth' && jupyterhub.oauth !== undefined)
    add(
      ['oauth'],
      `people sign in by ${jupyterhub.auth}, and \`oauth\` would not be asked`,
      'Write `auth: oauth`, or take it out.',
    )
  if (
    jupyterhub.oauth !== undefined &&
    (jupyterHost(draft.spec) === undefined || ingressProvider(draft.spec) === undefined)
  )
    add(['oauth'], 'the provider sends people back to a host name, and there is none', 'Add `host`, and who serves it.')
  if (!isInside(draft, 'local-storage') && !classesOf(wanted).some((one) => one.default))
    add(
      [],
      "no storage class is the default, so the hub's own volume would be waited for for ever",
      'Mark one as `default: true`.',
    )
  return problems
}

/** Whether K3s brings a part of its own, which `disable` was not told to leave out. */
function isInside({ spec }: Draft, part: string): boolean {
  return spec.kubernetes.distribution === 'k3s' && !spec.kubernetes.disable.includes(part)
}
