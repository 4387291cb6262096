// Schemas that the `kubernetes` sections of several distributions share.
import * as z from 'zod'
import { cpuQuantity, memoryQuantity, version } from '../notation.ts'

const runtimeName = z.enum(['containerd', 'crio'])

export const runtime = z
  .union([
    runtimeName,
    z.strictObject({
      kind: runtimeName.describe('The container runtime.'),
      version: version
        .optional()
        .describe('The exact runtime version. Defaults to the one that Slipway pairs with this Kubernetes version.'),
    }),
  ])
  .default('containerd')
  .describe(
    "The container runtime: `containerd`, `crio`, or an object with `kind` and `version`. CRI-O's minor version must match that of Kubernetes.",
  )

/** CPU and memory that pods on a node may not use. */
export const reservation = z.strictObject({
  cpu: cpuQuantity.optional().describe('Reserved CPU, such as `500m` or `2`.'),
  memory: memoryQuantity.optional().describe('Reserved memory, such as `512Mi`.'),
})

export const kubelet = z
  .strictObject({
    maxPods: z
      .int()
      .min(10)
      .max(250)
      .optional()
      .describe('The maximum number of pods per node. The kubelet defaults to 110. Each node has 254 pod addresses.'),
    featureGates: z
      .record(z.string().regex(/^[A-Z][A-Za-z0-9]+$/, 'is not the name of a feature gate'), z.boolean())
      .default({})
      .describe(
        'Feature gates by name. Slipway rejects settings that would stop the kubelet from starting: unknown gates, overridden locked gates, and gates whose dependencies are disabled.',
      ),
    systemReserved: reservation.optional().describe('Resources reserved for the operating system on every node.'),
    readOnlyPort: z
      .boolean()
      .default(false)
      .describe('Serve unauthenticated metrics on port 10255. This is a legacy setting; leave it off.'),
  })
  .prefault({})
  .describe('Kubelet settings for every node.')

export const packages = z
  .array(
    // apt treats a trailing `+` or `-` as an instruction, and a name with a dot as a regular expression.
    z
      .string()
      .regex(
        /^[a-z0-9][a-z0-9-]{0,98}[a-z0-9]$/,
        'must be a package name of lowercase letters, digits and inner hyphens',
      ),
  )
  .max(50)
  .default([])
  .describe(
    'Additional OS packages for every machine, such as `nfs-common` for NFS volumes or `open-iscsi` for Longhorn. Removing a package from the list does not uninstall it.',
  )

export const proxyMode = z
  .enum(['iptables', 'nftables', 'ipvs'])
  .default('iptables')
  .describe('The kube-proxy mode. Not allowed with Cilium, which replaces kube-proxy.')
