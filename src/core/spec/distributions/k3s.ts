import * as z from 'zod'
import { featureGates, firewall, kubelet, nodeLocalDns, nodePrefix, packages } from '../document/kubernetes.ts'
import type { ClusterSettings, KubeletSettings } from '../node-settings.ts'
import { cidr, version, connectionName } from '../notation.ts'
import { spelled, SWITCH } from '../normalize/spelling.ts'

const tailnet = spelled(
  z.strictObject({
    cidr: cidr.default('100.64.0.0/10').describe("The tailnet's address range."),
    interface: z
      .string()
      .regex(/^\w[\w.-]{0,14}$/, 'must be the name of a network interface')
      .default('tailscale0')
      .describe('The Tailscale network interface.'),
    connection: connectionName
      .optional()
      .describe(
        'The name of a connection in `runner.yaml` that has an auth key. Machines whose address is outside the tailnet use it to join.',
      ),
  }),
  SWITCH,
)

export const k3sSchema = z.strictObject({
  distribution: z.literal('k3s').describe('K3s, a lightweight single-binary distribution.'),
  version: version.describe(
    'The K3s version: an exact build such as `1.36.4+k3s1`, or a minor such as `1.36`, which stays on the running build.',
  ),
  datastore: z
    .enum(['etcd', 'sqlite'])
    .default('etcd')
    .describe(
      '`sqlite` supports only one control plane. A running cluster can be converted to `etcd` by hand, but not back.',
    ),
  disable: z
    .array(z.enum(['traefik', 'servicelb', 'local-storage', 'metrics-server']))
    .default([])
    .describe('Packaged K3s components to disable.'),
  secretsEncryption: z.boolean().default(true).describe('Encrypt Secrets at rest. Immutable.'),
  embeddedRegistry: z
    .boolean()
    .default(false)
    .describe('Share images between nodes, so that each image is downloaded only once.'),
  kubelet,
  featureGates,
  nodeLocalDns,
  nodePrefix,
  firewall,
  packages,
  tailnet: tailnet
    .optional()
    .describe('Run the cluster over Tailscale: node addresses and pod traffic use this network.'),
  upgradeByController: z
    .literal(false)
    .default(false)
    .meta({ deprecated: true, description: 'Deprecated. The runner always upgrades K3s.' }),
})

export interface K3s extends ClusterSettings {
  readonly distribution: 'k3s'
  /** Exact, with the k3s build: `1.36.3+k3s1`. */
  readonly version: string
  readonly datastore: 'etcd' | 'sqlite'
  readonly disable: readonly string[]
  readonly secretsEncryption: boolean
  readonly embeddedRegistry: boolean
  readonly kubelet: KubeletSettings
  /** Additional OS packages for every machine. */
  readonly packages: readonly string[]
  readonly firewall?: 'managed'
  readonly tailnet?: Tailnet
}

export interface Tailnet {
  readonly cidr: string
  readonly interface: string
  /** The runner connection with the auth key that machines join with. Absent if they are already in the tailnet. */
  readonly connection?: string
}
