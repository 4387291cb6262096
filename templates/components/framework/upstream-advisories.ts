import { containerdSeries, minorOf } from '../../../src/core/catalog/catalog.ts'
import { END_OF_LIFE, knownFault } from '../../../src/core/catalog/known-faults.ts'
import type { Advisory } from '../../../src/core/model/blueprint.ts'
import type { Component } from '../../../src/core/model/component.ts'
import type { BuiltSpec, ClusterSpec } from '../../../src/core/spec/cluster-spec.ts'
import { ifNetworkManaged } from '../shared/known-cluster.ts'

/** Warns of versions with a known fault, and of those that get no more fixes. None of them blocks a plan. */
export function upstreamAdvisories(spec: ClusterSpec, components: readonly Component[]): readonly Advisory[] {
  const faults = components.flatMap(({ name, source }) =>
    source.from === 'path' || !Object.hasOwn(spec.components, name)
      ? []
      : faultAdvisory(name, source.version, `components.${name}.version`),
  )
  return [
    ...faults,
    ...engineFault(spec),
    ...ifNetworkManaged(spec, (built) => [
      ...faultAdvisory(built.network.cni.kind, built.network.cni.version, 'network.cni.version'),
      ...endedKubernetes(built),
      ...containerdAdvisories(built),
    ]),
  ]
}

function faultAdvisory(name: string, version: string, setting: string): readonly Advisory[] {
  const known = knownFault(name, version)
  if (known === undefined) return []
  return [
    {
      what: `\`${name}\` ${version} ${known.fault}`,
      remedy: `Set \`${setting}\` to ${known.fix}. That restarts ${known.restarts}`,
    },
  ]
}

/** Rancher selects the version of its own Fleet, so Rancher's fault covers that. */
function engineFault({ gitops, components }: ClusterSpec): readonly Advisory[] {
  if (gitops.engine === 'none' || (gitops.engine === 'fleet' && components.rancher !== undefined)) return []
  return faultAdvisory(gitops.engine, gitops.version, 'gitops.version')
}

function endedKubernetes({ kubernetes }: BuiltSpec): readonly Advisory[] {
  const minor = minorOf(kubernetes.version)
  if (!END_OF_LIFE.kubernetes.includes(minor)) return []
  return [{ what: `Kubernetes ${minor} gets no more security fixes`, remedy: 'Upgrade to the next minor' }]
}

function containerdAdvisories({ kubernetes, egress }: BuiltSpec): readonly Advisory[] {
  if (kubernetes.distribution !== 'kubeadm' || kubernetes.runtime.kind !== 'containerd') return []
  const usual = containerdSeries(kubernetes.version)
  const series = minorOf(kubernetes.runtime.version ?? usual)
  const unpin = `Remove \`runtime.version\` to use ${usual}`
  if (END_OF_LIFE.containerd.includes(series))
    return [
      {
        what: `containerd ${series} gets no more security fixes`,
        remedy: END_OF_LIFE.containerd.includes(usual)
          ? 'Upgrade to Kubernetes 1.36, which brings the long-term release 2.3'
          : unpin,
      },
    ]
  // "Deprecated config properties" in containerd's RELEASES.md.
  if (series !== '2.4' || (egress?.registryLogins ?? []).length === 0) return []
  const what = '`egress.registryLogins` may not work with containerd 2.4, which is scheduled to drop `registry.configs`'
  return [{ what, remedy: unpin }]
}
