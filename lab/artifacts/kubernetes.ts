import { goBuild } from './go-build.ts'
import type { Supply } from './artifact.ts'

const MODULE = 'k8s.io/kubernetes'
const VERSION = 'k8s.io/component-base/version'

/** The newest of each minor that the module proxy has. Newest first. */
export const KUBERNETES_VERSIONS = ['1.36.3', '1.35.4'] as const
export type KubernetesVersion = (typeof KUBERNETES_VERSIONS)[number]

/**
 * Programs of a control plane and of a node, each with upstream's version in it.
 * @param version - E.g. `1.36.3`.
 */
export function kubernetes(version: KubernetesVersion): Supply {
  const [, minor = '', patch = ''] = version.split('.')
  return {
    name: 'kubernetes',
    version,
    build: (folder) =>
      goBuild(folder, {
        path: MODULE,
        version: `v${version}`,
        programs: Object.fromEntries(PROGRAMS.map((name) => [name, `cmd/${name}`])),
        stamp: {
          [`${VERSION}.gitVersion`]: `v${version}`,
          [`${VERSION}.gitMajor`]: '1',
          [`${VERSION}.gitMinor`]: minor,
          [`${VERSION}.gitTreeState`]: 'clean',
          [`${VERSION}.gitCommit`]: '0'.repeat(40),
          [`${VERSION}.buildDate`]: '1970-01-01T00:00:00Z',
        },
        // Its libraries lie in its own tree, and are published as v0 of the same release.
        published: () => `v0.${minor}.${patch}`,
      }),
  }
}

const PROGRAMS = [
  'kube-apiserver',
  'kube-controller-manager',
  'kube-scheduler',
  'kube-proxy',
  'kubelet',
  'kubeadm',
  'kubectl',
] as const
