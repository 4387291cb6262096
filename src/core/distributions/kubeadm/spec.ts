import type * as z from 'zod'
import {
  containerdFits,
  containerdSeries,
  crioFits,
  DEFAULT_KUBERNETES,
  KUBERNETES,
  kubernetesVersion,
  minorOf,
} from '../../catalog/catalog.ts'
import type { FileProblem } from '../../base/problem.ts'
import { mirrorPrefix } from '../../settings/registry-mirror.ts'
import { type Draft, problemAt } from '../../spec/draft.ts'
import { resolveClusterSettings, resolveKubelet, resolveRuntime } from '../../spec/node-settings.ts'
import type { Path } from '../../spec/source-text.ts'
import type { DistributionSpec } from '../distribution-spec.ts'
import { validateContainerdDirectories } from './containerd-directories.ts'
import type { Kubeadm, kubeadmSchema } from '../../spec/distributions/kubeadm.ts'

export const kubeadmSpec: DistributionSpec<Kubeadm> = {
  taintsControlPlanes: true,
  largestServicePrefix: 12,
  resolve: (document) => ({
    distribution: 'kubeadm',
    version: kubernetesVersion(document.version) ?? document.version,
    runtime: resolveRuntime(document.runtime),
    kubelet: resolveKubelet(document.kubelet),
    proxyMode: document.proxyMode,
    firewall: document.firewall ?? 'none',
    packages: document.packages,
    ...(document.signingKeys && { signingKeys: resolveSigningKeys(document.signingKeys) }),
    ...resolveClusterSettings(document),
  }),
  validate: (draft, kubernetes) => [
    ...checkVersion(draft),
    ...checkRuntimeVersion(draft, kubernetes),
    ...validateContainerdDirectories(draft, kubernetes),
    ...checkCrioMirrors(draft, kubernetes),
    ...checkEndpoint(draft),
  ],
  nodeOverlay: () => undefined,
}

function resolveSigningKeys({
  kubernetes,
  runtime,
  fromMinor,
}: NonNullable<z.output<typeof kubeadmSchema>['signingKeys']>): NonNullable<Kubeadm['signingKeys']> {
  return {
    ...(kubernetes && { kubernetes: kubernetes.map((pin) => pin.toLowerCase()) }),
    ...(runtime && { runtime: runtime.map((pin) => pin.toLowerCase()) }),
    ...(fromMinor !== undefined && { fromMinor: minorOf(fromMinor) }),
  }
}

function checkVersion(draft: Draft): readonly FileProblem[] {
  const { version } = draft.document.spec.kubernetes
  if (kubernetesVersion(version) !== undefined) return []
  return [
    problemAt(
      draft,
      ['spec', 'kubernetes', 'version'],
      [
        'spec.unknown-version',
        version.includes('+')
          ? `${version} is a build of another distribution, but \`kubernetes.distribution\` is kubeadm`
          : `Kubernetes ${version} is not supported by this release`,
        `Set \`kubernetes.version\` to a supported minor (${Object.keys(KUBERNETES).join(', ')}) or an exact patch of one, such as ${kubernetesVersion(DEFAULT_KUBERNETES)}.`,
      ],
    ),
  ]
}

function checkRuntimeVersion(draft: Draft, k8s: Kubeadm): readonly FileProblem[] {
  if (k8s.runtime.version === undefined || kubernetesVersion(k8s.version) === undefined) return []
  const { kind, version } = k8s.runtime
  const path: Path = ['spec', 'kubernetes', 'runtime', 'version']
  if (!/^[0-9]+\.[0-9]+\.[0-9]+$/.test(version))
    return [
      problemAt(draft, path, [
        'spec.inexact-version',
        `${kind} ${version} is not an exact version`,
        `Set \`runtime.version\` to MAJOR.MINOR.PATCH, or remove it to use the latest ${kind === 'crio' ? minorOf(k8s.version) : containerdSeries(k8s.version)}.`,
      ]),
    ]
  if (kind === 'containerd' ? containerdFits(version, k8s.version) : crioFits(version, k8s.version)) return []
  return [
    problemAt(
      draft,
      ['spec', 'kubernetes', 'runtime', 'version'],
      [
        'compat.runtime',
        `${kind} ${version} is not supported with Kubernetes ${minorOf(k8s.version)}`,
        kind === 'containerd'
          ? `Remove \`runtime.version\` to use ${containerdSeries(k8s.version)}.`
          : `Remove \`runtime.version\`. CRI-O's minor version must be ${minorOf(k8s.version)}.`,
      ],
    ),
  ]
}

/** CRI-O names a mirror like an image, so its requests always start with `/v2`. */
function checkCrioMirrors(draft: Draft, kubernetes: Kubeadm): readonly FileProblem[] {
  const { mirrors } = draft.spec
  if (kubernetes.runtime.kind !== 'crio') return []
  return Object.entries(mirrors.containerImages)
    .filter(([, mirror]) => mirrorPrefix(mirror) === undefined)
    .map(([registry]) =>
      problemAt(
        draft,
        ['spec', 'mirrors', 'containerImages', registry],
        [
          'compat.registry-mirror',
          `CRI-O cannot use the mirror of ${registry}, because its API is not served at /v2`,
          'Use a mirror URL such as https://HOST or https://HOST/v2/PROJECT, or set `kubernetes.runtime: containerd`.',
        ],
      ),
    )
}

/** kubeadm nodes reach the API through a single address, which must survive the loss of any control plane. */
function checkEndpoint(draft: Draft): readonly FileProblem[] {
  const count = draft.spec.machines.filter(({ role }) => role === 'control-plane').length
  if (!draft.complete || count <= 1 || draft.document.spec.endpoint !== undefined) return []
  return [
    problemAt(
      draft,
      ['spec', 'endpoint'],
      [
        'spec.endpoint-needed',
        `${count} control planes need a shared API endpoint`,
        'Set `endpoint.address` to an unused address for kube-vip, or to the address of your load balancer with `managedBy: external`.',
      ],
    ),
  ]
}
