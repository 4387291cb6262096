import * as z from 'zod'
import { kubelet, proxyMode, runtime } from '../../spec/document/kubernetes.ts'
import type { KubeletSettings, Runtime } from '../../spec/node-settings.ts'
import { version } from '../../spec/notation.ts'

export const kubespraySchema = z.strictObject({
  distribution: z.literal('kubespray').describe('Kubernetes installed by Kubespray over SSH.'),
  version: version.describe('An exact Kubernetes version that this Kubespray release has checksums for.'),
  release: z
    .string()
    .regex(/^v2\.[0-9]+\.[0-9]+$/, 'must be a Kubespray release such as v2.31.0')
    .default('v2.31.0')
    .describe('The Kubespray release.'),
  runtime,
  kubelet,
  proxyMode,
  nodeLocalDns: z.boolean().default(true).describe('Run a DNS cache on every node, at 169.254.25.10.'),
  nodePrefix: z.int().min(20).max(28).default(24).describe("The prefix length of each node's pod CIDR."),
  metricsServer: z.boolean().default(false).describe("Install Kubespray's metrics-server."),
  variables: z
    .record(z.string().regex(/^[a-z][a-z0-9_]*$/, 'is not the name of a Kubespray variable'), z.json())
    .default({})
    .describe('Additional Kubespray variables. Their names are checked against the release.'),
})

export interface Kubespray {
  readonly distribution: 'kubespray'
  readonly version: string
  /** Kubespray's own release, `v2.31.0`. */
  readonly release: string
  readonly runtime: Runtime
  readonly kubelet: KubeletSettings
  readonly proxyMode: 'iptables' | 'nftables' | 'ipvs'
  readonly nodeLocalDns: boolean
  /** Additional Kubespray variables. */
  readonly variables: Readonly<Record<string, unknown>>
}
