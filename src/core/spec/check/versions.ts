import {
  type Addon,
  ADDON_NAMES,
  addonRelease,
  ADDONS,
  containerdFits,
  containerdSeries,
  crioFits,
  DEFAULT_KUBERNETES,
  defaultAddonRelease,
  k3sVersion,
  KUBERNETES,
  kubernetesVersion,
  KUBESPRAY,
  minorOf,
  runsOn,
} from '../../catalog/catalog.ts'
import { invalidGates } from '../../catalog/feature-gates.ts'
import type { FileProblem } from '../../model/problem.ts'
import { type Check, type Draft, problemAt } from '../draft.ts'
import { valueAt } from '../schema-problem.ts'
import type { Path } from '../source-text.ts'

/** Versions that exist, and that go together. */
export const versions: Check = (draft) => {
  const certain = !draft.assumed.has('kubernetes')
  return [
    ...(certain ? [...kubernetes(draft), ...runtime(draft), ...featureGates(draft)] : []),
    ...(certain && !draft.assumed.has('cni') ? [...cni(draft), ...proxy(draft)] : []),
    ...engine(draft),
  ]
}

const VERSION: Path = ['spec', 'kubernetes', 'version']
const MINORS = Object.keys(KUBERNETES).join(', ')

function kubernetes(draft: Draft): readonly FileProblem[] {
  const wanted = draft.document.spec.kubernetes
  switch (wanted.distribution) {
    case 'kubeadm':
      if (kubernetesVersion(wanted.version) !== undefined) return []
      return [
        problemAt(draft, VERSION, [
          'spec.unknown-version',
          `Kubernetes ${wanted.version} is not supported by this release`,
          `Write a minor (${MINORS}) or any exact patch of one, such as ${kubernetesVersion(DEFAULT_KUBERNETES)}.`,
        ]),
      ]
    case 'k3s':
      if (k3sVersion(wanted.version) !== undefined) return []
      return [
        problemAt(draft, VERSION, [
          'spec.unknown-version',
          `K3s ${wanted.version} is not supported by this release`,
          `Write a minor (${MINORS}) or any exact patch of one with its build, such as ${k3sVersion(DEFAULT_KUBERNETES)}.`,
        ]),
      ]
    case 'kubespray': {
      const release = KUBESPRAY[wanted.release]
      if (release === undefined)
        return [
          problemAt(
            draft,
            ['spec', 'kubernetes', 'release'],
            [
              'spec.unknown-version',
              `Kubespray ${wanted.release} is not one that this release knows`,
              `Take one of: ${Object.keys(KUBESPRAY).join(', ')}.`,
            ],
          ),
        ]
      const exact = /^1\.[0-9]+\.[0-9]+$/.test(wanted.version)
      const fits = exact && compare(wanted.version, release.oldest) >= 0 && compare(wanted.version, release.newest) <= 0
      return fits
        ? []
        : [
            problemAt(draft, VERSION, [
              'compat.kubespray',
              exact
                ? `Kubespray ${wanted.release} cannot install Kubernetes ${wanted.version}`
                : `Kubespray needs an exact Kubernetes version, not ${wanted.version}`,
              `Take one from ${release.oldest} to ${release.newest}, or another Kubespray release.`,
            ]),
          ]
    }
    default:
      return wanted satisfies never
  }
}

function runtime(draft: Draft): readonly FileProblem[] {
  const { kubernetes: k8s } = draft.spec
  if (
    k8s.distribution !== 'kubeadm' ||
    k8s.runtime.version === undefined ||
    kubernetesVersion(k8s.version) === undefined
  )
    return []
  const { kind, version } = k8s.runtime
  const path: Path = ['spec', 'kubernetes', 'runtime', 'version']
  if (!/^[0-9]+\.[0-9]+\.[0-9]+$/.test(version))
    return [
      problemAt(draft, path, [
        'spec.inexact-version',
        `${kind} ${version} is not an exact version`,
        `Write all three numbers, or leave it out for the newest ${kind === 'crio' ? minorOf(k8s.version) : containerdSeries(k8s.version)}.`,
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
          ? `Leave the version out for ${containerdSeries(k8s.version)}.`
          : `CRI-O's minor must be ${minorOf(k8s.version)}: leave the version out.`,
      ],
    ),
  ]
}

function cni(draft: Draft): readonly FileProblem[] {
  const { kind, version } = draft.document.spec.network.cni
  return addonProblems(draft, kind, version, ['spec', 'network', 'cni', 'version'], 'compat.cni')
}

function engine(draft: Draft): readonly FileProblem[] {
  const { engine: name, version } = draft.document.spec.gitops
  return addonProblems(draft, name, version, ['spec', 'gitops', 'version'], 'compat.engine')
}

function addonProblems(
  draft: Draft,
  addon: Addon,
  requested: string | undefined,
  path: Path,
  incompatibleCode: string,
): readonly FileProblem[] {
  if (requested === undefined) return []
  const name = ADDON_NAMES[addon]
  const release = addonRelease(addon, requested)
  if (release === undefined) {
    const minors = ADDONS[addon].map(({ version }) => minorOf(version)).join(', ')
    return [
      problemAt(draft, path, [
        'spec.unknown-version',
        `${name} ${requested} is not supported by this release`,
        `Leave the version out, or write a minor (${minors}) or any exact patch of one.`,
      ]),
    ]
  }
  const { version } = draft.spec.kubernetes
  const compatible = defaultAddonRelease(addon, version)
  // Without a compatible release the Kubernetes version is unsupported, which is reported already.
  if (runsOn(release, version) || compatible === undefined) return []
  return [
    problemAt(draft, path, [
      incompatibleCode,
      `${name} ${release.version} does not support Kubernetes ${minorOf(version)}`,
      `Use ${name} ${compatible.version}.`,
    ]),
  ]
}

/** A field that would have no effect is a misunderstanding, so it is said rather than ignored. */
function proxy(draft: Draft): readonly FileProblem[] {
  const path: Path = ['spec', 'kubernetes', 'proxyMode']
  if (draft.spec.network.cni.kind !== 'cilium' || valueAt(draft.source.value, path) === undefined) return []
  return [
    problemAt(
      draft,
      path,
      ['spec.unused-field', 'proxyMode has no effect with Cilium, which replaces kube-proxy', 'Leave it out.'],
      'key',
    ),
  ]
}

function featureGates(draft: Draft): readonly FileProblem[] {
  const { version, kubelet } = draft.spec.kubernetes
  return invalidGates(minorOf(version), kubelet.featureGates).map(({ gate, what, remedy }) =>
    problemAt(
      draft,
      ['spec', 'kubernetes', 'kubelet', 'featureGates', gate],
      ['compat.feature-gate', `${what}; the kubelet would refuse to start`, remedy],
      'key',
    ),
  )
}

function compare(a: string, b: string): number {
  const [left, right] = [a, b].map((text) => text.split('.').map(Number))
  for (let i = 0; i < 3; i += 1) {
    const difference = (left?.[i] ?? 0) - (right?.[i] ?? 0)
    if (difference !== 0) return difference
  }
  return 0
}
