import { goBuild } from './go-build.ts'
import type { Artifact } from './artifact.ts'

const MODULE = 'k8s.io/kubernetes'
const VERSION = 'k8s.io/component-base/version'

/** The newest patch of each minor on the Go module proxy, newest first. */
export const KUBERNETES_VERSIONS = ['1.36.3', '1.35.4'] as const
export type KubernetesVersion = (typeof KUBERNETES_VERSIONS)[number]

/**
 * The control plane and node binaries, stamped with upstream's version.
 * @param version - E.g. `1.36.3`.
 */
export function kubernetes(version: KubernetesVersion): Artifact {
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
        // The in-tree staging modules are published as v0 of the same release.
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
