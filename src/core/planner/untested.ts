import { type Addon, ADDON_NAMES, addonRelease, minorOf } from '../catalog/catalog.ts'
import type { ClusterSpec } from '../spec/cluster-spec.ts'

/** Warns of each CNI or engine whose upstream publishes no pairing with this Kubernetes minor. */
export function untestedNotes({ kubernetes, network: { cni }, gitops }: ClusterSpec): readonly string[] {
  const minor = minorOf(kubernetes.version)
  const note = (addon: Addon, version: string): readonly string[] =>
    addonRelease(addon, version)?.untested?.includes(minor) === true
      ? [`${ADDON_NAMES[addon]} ${version} is untested with Kubernetes ${minor}: upstream publishes no such pairing`]
      : []
  const embedded = kubernetes.distribution === 'k3s' && cni.kind === 'flannel'
  return [...(embedded ? [] : note(cni.kind, cni.version)), ...note(gitops.engine, gitops.version)]
}
