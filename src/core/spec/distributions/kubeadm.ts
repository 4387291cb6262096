import * as z from 'zod'
import {
  componentSettings,
  featureGates,
  firewall,
  kubelet,
  nodeLocalDns,
  nodePrefix,
  packages,
  proxyMode,
  runtime,
} from '../document/kubernetes.ts'
import type { ClusterSettings, KubeletSettings, Runtime } from '../node-settings.ts'
import { version } from '../notation.ts'

const keyDigests = (repository: string) =>
  z
    .array(z.string().regex(/^[0-9a-fA-F]{64}$/, 'must be the SHA-256 of the key file, as `sha256sum` prints it'))
    .min(1)
    .max(8)
    .optional()
    .describe(`The accepted SHA-256 digests of the key file of the ${repository} repository.`)

export const kubeadmSchema = z.strictObject({
  distribution: z.literal('kubeadm').describe('Upstream Kubernetes, installed with kubeadm.'),
  version: version.describe(
    'The Kubernetes version: an exact patch such as `1.36.3`, or a minor such as `1.36`, which stays on the running patch.',
  ),
  runtime,
  kubelet,
  featureGates,
  apiServer: componentSettings('the API server'),
  controllerManager: componentSettings('the controller manager'),
  scheduler: componentSettings('the scheduler'),
  kubeProxy: componentSettings('kube-proxy'),
  nodeLocalDns,
  nodePrefix,
  proxyMode,
  firewall,
  packages,
  signingKeys: z
    .strictObject({
      kubernetes: keyDigests('Kubernetes'),
      runtime: keyDigests("container runtime's"),
      fromMinor: version
        .optional()
        .describe(
          'Takes the key of the Kubernetes repository from that of another minor, such as `1.37`. They share one key, but upstream may not extend its expiry for a minor that has ended.',
        ),
    })
    .optional()
    .describe(
      'Pins the signing keys of the apt repositories. A machine refuses any other key, whether it comes from upstream or from a mirror.',
    ),
})

export interface Kubeadm extends ClusterSettings {
  readonly distribution: 'kubeadm'
  /** Exact, without `v`: `1.36.3`. */
  readonly version: string
  readonly runtime: Runtime
  readonly kubelet: KubeletSettings
  readonly proxyMode: 'iptables' | 'nftables' | 'ipvs'
  readonly firewall: 'none' | 'managed'
  /** Additional OS packages for every machine. */
  readonly packages: readonly string[]
  readonly signingKeys?: {
    /** Lower-case SHA-256 digests of the accepted key files. Absent if the key is not pinned. */
    readonly kubernetes?: readonly string[]
    readonly runtime?: readonly string[]
    readonly fromMinor?: string
  }
}
