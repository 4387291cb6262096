import { KUBESPRAY } from '../../catalog/catalog.ts'
import type { FileProblem } from '../../model/problem.ts'
import { type Draft, problemAt } from '../../spec/draft.ts'
import { resolveKubelet, resolveRuntime } from '../../spec/node-settings.ts'
import type { DistributionSpec } from '../distribution-spec.ts'
import type { Kubespray } from './schema.ts'

export const kubespraySpec: DistributionSpec<Kubespray> = {
  taintsControlPlanes: true,
  resolve: (document) => ({
    distribution: 'kubespray',
    version: document.version,
    release: document.release,
    runtime: resolveRuntime(document.runtime),
    kubelet: resolveKubelet(document.kubelet),
    proxyMode: document.proxyMode,
    nodeLocalDns: document.nodeLocalDns,
    variables: document.variables,
  }),
  validate: checkVersions,
  nodeOverlay: () => undefined,
}

function checkVersions(draft: Draft, kubernetes: Kubespray): readonly FileProblem[] {
  const release = KUBESPRAY[kubernetes.release]
  if (release === undefined)
    return [
      problemAt(
        draft,
        ['spec', 'kubernetes', 'release'],
        [
          'spec.unknown-version',
          `Kubespray ${kubernetes.release} is not supported by this release`,
          `Set \`kubernetes.release\` to one of: ${Object.keys(KUBESPRAY).join(', ')}.`,
        ],
      ),
    ]
  const exact = /^1\.[0-9]+\.[0-9]+$/.test(kubernetes.version)
  const fits =
    exact && compare(kubernetes.version, release.oldest) >= 0 && compare(kubernetes.version, release.newest) <= 0
  return fits
    ? []
    : [
        problemAt(
          draft,
          ['spec', 'kubernetes', 'version'],
          [
            'compat.kubespray',
            exact
              ? `Kubespray ${kubernetes.release} cannot install Kubernetes ${kubernetes.version}`
              : `Kubespray needs an exact Kubernetes version, not ${kubernetes.version}`,
            `Set \`kubernetes.version\` to one from ${release.oldest} to ${release.newest}, or change \`kubernetes.release\`.`,
          ],
        ),
      ]
}

function compare(a: string, b: string): number {
  const [left, right] = [a, b].map((text) => text.split('.').map(Number))
  for (let i = 0; i < 3; i += 1) {
    const difference = (left?.[i] ?? 0) - (right?.[i] ?? 0)
    if (difference !== 0) return difference
  }
  return 0
}
