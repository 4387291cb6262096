import * as z from 'zod'
import { environmentOf } from '../../src/core/distributions/index.ts'
import type { Advisory } from '../../src/core/model/blueprint.ts'
import type { Component } from '../../src/core/model/component.ts'
import type { FileProblem } from '../../src/core/base/problem.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { loadBalancerProvider } from '../../src/core/derived/exposure.ts'
import { parseAddress, parseSubnet, rangeOf, within } from '../../src/core/base/ipv4.ts'
import { dnsLabel, hostName, ipAddress, port } from '../../src/core/spec/notation.ts'
import { TRAEFIK_POOL, traefikMachine } from '../../src/core/derived/service-lb.ts'
import { engineChart, engineObjects } from './engine-component.ts'
import type { Chart } from './shared/chart.ts'
import { exposedDatabases, tcpRoutesOf, unknownServiceAdvisories } from './shared/databases.ts'
import { defaultCertificate } from './shared/routing.ts'
import { at, defineComponent, incompatible, type ValidationContext } from './shared/definition.ts'
import { componentSchema } from './shared/fields.ts'
import { knownCluster } from './shared/known-cluster.ts'

const CHART: Chart = { name: 'traefik', repository: 'https://traefik.github.io/charts', version: '41.5.0' }

const tcpEntry = z.strictObject({
  name: dnsLabel.describe('Name of the entry point.'),
  port: port.describe('Port to listen on.'),
  service: dnsLabel.describe('Backend Service.'),
  namespace: dnsLabel.describe('Namespace of the Service.'),
  servicePort: port.optional().describe('Port of the Service. Defaults to `port`.'),
  host: hostName.optional().describe('Match only this TLS server name (SNI). By default, all connections match.'),
})

const schema = componentSchema('Traefik as ingress and gateway controller.', {
  replicas: z.int().min(1).max(20).default(1).describe('Replicas.'),
  address: ipAddress.optional().describe('LoadBalancer address.'),
  bind: z
    .boolean()
    .optional()
    .describe(
      "With K3s's ServiceLB, listen only on the machine that has `address`. If that is a tailnet address, accept only clients in the tailnet and pods. Defaults to true if PostgreSQL or Valkey has a `host`.",
    ),
  tcp: z.array(tcpEntry).max(50).default([]).describe('TCP entry points, each with an IngressRouteTCP.'),
  gatewayApi: z.literal(false).default(false).meta({ deprecated: true, description: 'Deprecated. Use `values`.' }),
})

type Settings = NonNullable<z.output<typeof schema>>

declare module '../../src/core/spec/component-settings.ts' {
  interface ComponentSettings {
    readonly traefik?: Settings | undefined
  }
}

export const traefik = defineComponent('traefik', {
  schema,
  chart: CHART,
  loadBalancerService: (_spec, { address }) => ({ name: 'Traefik', path: at('traefik'), address }),
  validate: (context, settings) => [...checkEntryPoints(context, settings), ...checkBind(context, settings)],
  advise: (spec, settings) => [
    ...unknownServiceAdvisories(spec),
    ...unboundAdvisories(spec, settings),
    ...optionalMachineAdvisories(spec, settings),
  ],
  renderLast: tcpRoutes,
  render: (spec, settings) => [renderComponent(spec, settings)],
})

/** The chart's default entry points. */
const BUILT_IN = { names: ['web', 'websecure', 'traefik', 'metrics'], ports: [80, 443] }
/** Kubernetes' limit for the name of a port. */
const MAX_PORT_NAME_LENGTH = 15

function checkEntryPoints(context: ValidationContext, { tcp }: Settings): readonly FileProblem[] {
  return tcp.flatMap((entry, i) => {
    const earlier = tcp.slice(0, i)
    const report = (what: string, remedy: string) => [
      incompatible(context, at('traefik', 'tcp', i), what, remedy, 'value'),
    ]
    if (BUILT_IN.names.includes(entry.name) || earlier.some((other) => other.name === entry.name))
      return report(`an entry point named "${entry.name}" already exists`, 'Choose another `name`.')
    if (entry.name.length > MAX_PORT_NAME_LENGTH)
      return report(
        `"${entry.name}" is longer than ${MAX_PORT_NAME_LENGTH} characters, the limit for a port name`,
        'Choose a shorter `name`.',
      )
    if (BUILT_IN.ports.includes(entry.port) || earlier.some((other) => other.port === entry.port))
      return report(`port ${entry.port} is already used by another entry point`, 'Choose another `port`.')
    return []
  })
}

function checkBind(context: ValidationContext, { bind, address }: Settings): readonly FileProblem[] {
  if (bind !== true || (address !== undefined && loadBalancerProvider(context.spec) === 'servicelb')) return []
  return [
    incompatible(
      context,
      at('traefik', 'bind'),
      "`bind` needs K3s's ServiceLB and an `address`",
      "Set `address` to a machine's address. With another load balancer, remove `bind`.",
    ),
  ]
}

function unboundAdvisories(spec: ClusterSpec, { bind, tcp }: Settings): readonly Advisory[] {
  const isOpen = loadBalancerProvider(spec) === 'servicelb' && traefikMachine(spec) === undefined
  if (!isOpen || bind === false || tcp.length === 0) return []
  return [
    {
      what: `ServiceLB opens Traefik's TCP ports (${tcp.map(({ port }) => port).join(', ')}) on every interface of every machine`,
      remedy: 'Set `address` and `bind: true` under `traefik` to restrict them, or `bind: false` to accept this',
    },
  ]
}

function optionalMachineAdvisories({ machines }: ClusterSpec, { address }: Settings): readonly Advisory[] {
  return machines
    .filter((machine) => machine.optional && machine.address === address)
    .map(({ name }) => ({
      what: `\`traefik.address\` belongs to ${name}, so nothing is reachable at it while that machine is offline`,
      remedy: 'Use the address of a machine that is not `optional`',
    }))
}

const NAMESPACE = 'traefik'
/** The first container port for TCP entry points. Traefik cannot bind ports below 1024, and uses some others itself. */
const FIRST_CONTAINER_PORT = 20_000

/**
 * By default, an Ingress attaches to every entry point. On one with TLS routes, Traefik answers PostgreSQL's SSL request
 * itself, and the connection never reaches the database.
 */
const HTTP_ENTRY_POINTS = { web: { asDefault: true }, websecure: { asDefault: true } }

/** Traefik as the default IngressClass. */
function renderComponent(spec: ClusterSpec, settings: Settings): Component {
  const { address } = settings
  const tcp = tcpRoutesOf(spec)
  const certificate = defaultCertificate(spec)
  const provider = loadBalancerProvider(spec)
  return engineChart(spec, CHART, {
    name: 'traefik',
    namespace: NAMESPACE,
    version: settings.version,
    values: {
      deployment: { replicas: settings.replicas },
      ingressClass: { enabled: true, isDefaultClass: true },
      ...(address === undefined
        ? {}
        : { service: { annotations: addressAnnotations(provider, address), ...binding(spec) } }),
      ...(certificate === undefined
        ? {}
        : { tlsStore: { default: { defaultCertificate: { secretName: certificate.name } } } }),
      ...(tcp.length === 0
        ? {}
        : {
            ports: {
              ...(exposedDatabases(spec).length === 0 ? {} : HTTP_ENTRY_POINTS),
              ...Object.fromEntries(
                tcp.map(({ name, port }, i) => [
                  name,
                  { port: FIRST_CONTAINER_PORT + i, exposedPort: port, protocol: 'TCP', expose: { default: true } },
                ]),
              ),
            },
          }),
    },
    waitsFor: provider === 'metallb' ? ['metallb-pool'] : provider === 'cilium' ? ['cilium-load-balancer'] : [],
  })
}

/** A route for each TCP entry point, in the namespace of its Service. */
function tcpRoutes(spec: ClusterSpec): readonly Component[] {
  const entries = tcpRoutesOf(spec)
  if (entries.length === 0) return []
  return [
    engineObjects({
      name: 'traefik-tcp',
      namespace: NAMESPACE,
      version: '1',
      objects: entries.map(({ name, port, service, namespace, servicePort, host }) => ({
        apiVersion: 'traefik.io/v1alpha1',
        kind: 'IngressRouteTCP',
        metadata: { name, namespace },
        spec: {
          entryPoints: [name],
          routes: [{ match: `HostSNI(\`${host ?? '*'}\`)`, services: [{ name: service, port: servicePort ?? port }] }],
          ...(host === undefined ? {} : { tls: { passthrough: true } }),
        },
      })),
      waitsFor: ['traefik'],
    }),
  ]
}

/** The Service settings that restrict ServiceLB to one machine, and to the tailnet if the machine is in one. */
function binding(spec: ClusterSpec): Readonly<Record<string, unknown>> {
  const machine = traefikMachine(spec)
  const { podNetwork } = knownCluster(spec)
  if (machine === undefined || podNetwork === undefined) return {}
  const vpn = environmentOf(spec).vpnRange
  const isInVpn = vpn !== undefined && isInSubnet(machine.address, vpn)
  return {
    labels: TRAEFIK_POOL,
    spec: {
      // Node ports would be open on every machine, and source ranges do not apply to them.
      allocateLoadBalancerNodePorts: false,
      // Tailscale masquerades the traffic that it forwards, which then comes from the node's address in the pod network.
      ...(isInVpn ? { loadBalancerSourceRanges: [vpn, podNetwork] } : {}),
    },
  }
}

function isInSubnet(address: string, cidr: string): boolean {
  const [number, subnet] = [parseAddress(address), parseSubnet(cidr)]
  return number !== undefined && subnet !== undefined && within({ first: number, last: number }, rangeOf(subnet))
}

/** Annotations that request an address. ServiceLB has none, because it gives every Service the node addresses. */
function addressAnnotations(
  provider: ReturnType<typeof loadBalancerProvider>,
  address: string,
): Readonly<Record<string, string>> {
  if (provider === 'metallb') return { 'metallb.io/loadBalancerIPs': address }
  return provider === 'cilium' ? { 'lbipam.cilium.io/ips': address } : {}
}
