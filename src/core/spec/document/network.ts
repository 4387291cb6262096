import * as z from 'zod'
import { addressRange, cidr, hostName, hostOrAddress, port, subjectAltName, version } from '../notation.ts'
import { helmValues, manifestPatches } from './values.ts'
import { endpointSpelling } from '../normalize/names.ts'
import { spelled } from '../normalize/spelling.ts'

const interfaceName = z.string().regex(/^[A-Za-z0-9._-]{1,15}$/, 'must be the name of a network interface')
/** A Go regular expression for Cilium, such as `^eth[0-9]+`. Interface names are short, so its length is limited. */
const interfacePattern = z.string().min(1).max(60)
const mtu = z
  .int()
  .min(1280)
  .max(9216)
  .optional()
  .describe('The MTU of the underlying network, in bytes. Detected by default. Tailscale uses 1280.')

const cilium = z.strictObject({
  kind: z.literal('cilium').describe('Cilium, which also replaces kube-proxy.'),
  version: version
    .optional()
    .describe(
      'An exact patch of a supported minor version. With only a minor, or no version, an existing cluster stays on its running version and a new cluster gets the default.',
    ),
  encryption: z.enum(['none', 'wireguard']).default('none').describe('Encrypt pod traffic between nodes.'),
  routing: z
    .enum(['tunnel', 'native'])
    .default('tunnel')
    .describe('`tunnel` (VXLAN) works everywhere; `native` needs all nodes in one layer-2 network.'),
  loadBalancer: z
    .strictObject({
      announce: z
        .literal('l2')
        .default('l2')
        .describe('How addresses are announced. With `l2`, one node replies to ARP requests.'),
      addresses: z
        .array(addressRange)
        .min(1)
        .max(32)
        .describe('Addresses for Services of type LoadBalancer, inside the LAN and outside its DHCP range.'),
      interfaces: z
        .array(interfacePattern)
        .max(16)
        .default([])
        .describe('The interfaces to announce on, as regular expressions. Empty means all.'),
    })
    .optional()
    .describe('Assign LAN addresses to Services of type LoadBalancer.'),
  gatewayApi: z.boolean().default(false).describe('Install the Gateway API CRDs and the GatewayClass `cilium`.'),
  ingress: z.boolean().default(false).describe("Enable Cilium's ingress controller. All Ingresses share one address."),
  hubble: z
    .strictObject({
      relay: z
        .boolean()
        .optional()
        .describe('Run Hubble Relay, which collects flows from all nodes. Defaults to the value of `ui`.'),
      ui: z.boolean().default(false).describe('Run the Hubble web UI.'),
      metrics: z
        .array(
          z
            .string()
            .max(500)
            .regex(/^[a-z][-_A-Za-z0-9]*(?::[-\w=;,|.]+)?$/, 'must be a metric such as dns or dns:query'),
        )
        .default([])
        .describe('Flow metrics, such as `dns`, `drop` or `http`.'),
    })
    .prefault({})
    .describe('Network observability with Hubble.'),
  mtu,
  values: helmValues,
})

const flannel = z.strictObject({
  kind: z.literal('flannel').describe('Flannel, a simple CNI without network policies.'),
  version: version
    .optional()
    .describe(
      'An exact patch of a supported minor version. With only a minor, or no version, an existing cluster stays on its running version and a new cluster gets the default.',
    ),
  backend: z.enum(['vxlan', 'host-gw', 'wireguard']).default('vxlan').describe('How packets travel between nodes.'),
  interface: interfaceName
    .optional()
    .describe("Interface to use on every machine. By default, the one with the machine's address."),
  values: manifestPatches,
})

const calico = z.strictObject({
  kind: z.literal('calico').describe('Calico, installed by the Tigera operator.'),
  version: version
    .optional()
    .describe(
      'An exact patch of a supported minor version. With only a minor, or no version, an existing cluster stays on its running version and a new cluster gets the default.',
    ),
  encapsulation: z
    .enum(['VXLAN', 'VXLANCrossSubnet', 'IPIP', 'None'])
    .default('VXLANCrossSubnet')
    .describe(
      'How packets travel between nodes. `IPIP` and `None` use BGP, and `None` needs all nodes in one layer-2 network.',
    ),
  networkPolicy: z
    .boolean()
    .default(true)
    .describe('Enforce network policies. Calico always does, so `false` is rejected.'),
  mtu: mtu.describe(
    "The MTU of pod interfaces, in bytes: the network's MTU less 50 for VXLAN or 20 for IPIP. Detected by default.",
  ),
  values: helmValues,
})

export const network = z
  .strictObject({
    pods: cidr.default('10.244.0.0/16').describe('The pod CIDR. Must not overlap any other network. Immutable.'),
    services: cidr.default('10.96.0.0/16').describe('The Service CIDR. Must not overlap any other network. Immutable.'),
    dnsDomain: hostName.default('cluster.local').describe("The cluster's DNS domain. Immutable."),
    cni: z.discriminatedUnion('kind', [cilium, flannel, calico]).describe('The CNI plugin.'),
  })
  .describe('Cluster networking.')

const endpointManager = z.enum(['control-plane', 'kube-vip', 'external'])

export const endpoint = spelled(
  z
    .strictObject({
      address: hostOrAddress.describe('The IP address or DNS name that clients and workers connect to.'),
      port: port.default(6443).describe('The TCP port.'),
      managedBy: endpointManager
        .optional()
        .describe(
          'What serves the address: the only control plane, kube-vip on all control planes, or your own load balancer (`external`). Defaults to `control-plane` if there is one control plane and `address` is its address or a DNS name, and to `kube-vip` otherwise.',
        ),
      keptBy: endpointManager.optional().meta({ deprecated: true, description: 'Deprecated alias of `managedBy`.' }),
      certSANs: z
        .array(subjectAltName)
        .max(32)
        .default([])
        .describe("Additional names and addresses for the API server's certificate."),
    })
    .describe(
      "The Kubernetes API endpoint. With a single control plane, it defaults to that machine's address. Changing it moves a running cluster to the new endpoint.",
    ),
  endpointSpelling,
)
