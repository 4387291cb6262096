import { type Addon, addonRelease, defaultAddonRelease, minorOf, runsOn } from '../catalog/catalog.ts'
import { distributionOf } from '../distributions/index.ts'
import { markedVersion } from '../gitops/bundle-directory.ts'
import type { Facts, KubernetesFacts, RunningVersions } from '../model/facts.ts'
import { newestVersion } from '../catalog/kubernetes-version.ts'
import type { BuiltSpec, ClusterSpec, Floating, ImportedSpec } from '../spec/cluster-spec.ts'

/** The versions that the facts show. While the API is unreachable, these are the last ones observed. */
export function runningVersions({ kubernetes, gitops, lastVersions }: Facts): RunningVersions {
  if (kubernetes === undefined) return lastVersions ?? {}
  const versions = {
    kubernetes: newestControlPlaneVersion(kubernetes),
    cilium: kubernetes.cilium,
    flannel: kubernetes.flannel,
    calico: kubernetes.calico,
    ...(gitops === undefined ? {} : { [gitops.engine]: gitops.version }),
  }
  return Object.fromEntries(Object.entries(versions).filter(([, version]) => version !== undefined))
}

/**
 * The newest version counts, so an interrupted upgrade is completed and never reverted. Workers do not count: one that
 * was upgraded by hand must not upgrade the cluster. Nor does a host's `upgrading` marker, which may name a mistyped
 * patch that was never installed.
 */
function newestControlPlaneVersion({ version, nodes }: KubernetesFacts): string | undefined {
  const controlPlanes = Object.values(nodes).filter(({ role }) => role === 'control-plane')
  return newestVersion([version, ...controlPlanes.map((node) => node.controlPlaneVersion ?? node.kubeletVersion)])
}

/**
 * Replaces the catalog's defaults for bare and omitted versions with the running ones, so that only a spec edit
 * upgrades a cluster. Returns the same object if nothing differs.
 */
export function withRunningVersions(spec: BuiltSpec, running: RunningVersions): BuiltSpec {
  const { kubernetes, network, gitops, floatingVersions: floating = {} } = spec
  const { cni } = network
  const addonVersion = (addon: Addon, resolved: string, how: Floating | undefined): string => {
    const version = running[addon]
    const release = version === undefined ? undefined : addonRelease(addon, version)
    if (how === undefined || release === undefined) return resolved
    // An omitted version stays on the running minor until the spec asks for a Kubernetes that it does not support.
    const stays = how === 'minor' ? runsOn(release, kubernetes.version) : minorOf(release.version) === minorOf(resolved)
    return stays ? release.version : resolved
  }
  const version = runningPatch(spec, running.kubernetes) ?? kubernetes.version
  const cniVersion = addonVersion(cni.kind, cni.version, floating.cni)
  const engineVersion =
    gitops.engine === 'none' ? gitops.version : addonVersion(gitops.engine, gitops.version, floating.engine)
  if (version === kubernetes.version && cniVersion === cni.version && engineVersion === gitops.version) return spec
  return {
    ...spec,
    kubernetes: { ...kubernetes, version },
    network: { ...network, cni: { ...cni, version: cniVersion } },
    gitops: { ...gitops, version: engineVersion },
  }
}

/**
 * The same for an imported cluster. Its owner upgrades Kubernetes without a spec edit, so that never moves the engine.
 * A new engine gets the default for the running Kubernetes.
 */
export function withRunningEngine(spec: ImportedSpec, running: RunningVersions): ImportedSpec {
  const { engine, version: resolved } = spec.gitops
  const floating = spec.floatingVersions?.engine
  if (engine === 'none' || floating === undefined) return spec
  const installed = running[engine]
  const { version = resolved } =
    (installed === undefined
      ? defaultAddonRelease(engine, running.kubernetes ?? '')
      : addonRelease(engine, installed)) ?? {}
  if (version === resolved || (floating === 'patch' && minorOf(version) !== minorOf(resolved))) return spec
  return { ...spec, gitops: { ...spec.gitops, version } }
}

/** Facts end up in package names and URLs here, so they pass the same check as a version in the file. */
function runningPatch({ kubernetes, floatingVersions }: BuiltSpec, running: string | undefined): string | undefined {
  if (floatingVersions?.kubernetes === undefined || running === undefined) return undefined
  if (minorOf(running) !== minorOf(kubernetes.version)) return undefined
  return distributionOf({ kubernetes }).resolveVersion(running)
}

/**
 * For a restore, a bare version means the backup's patch. If the cluster was patched after the backup, it means that
 * patch, because surviving kubelets must not be newer than the restored API server.
 */
export function withBackupVersion(spec: BuiltSpec, backupVersion: string, facts: Facts): BuiltSpec {
  const candidates = [backupVersion, runningVersions(facts).kubernetes].flatMap((one) => runningPatch(spec, one) ?? [])
  const kubernetes = newestVersion(candidates)
  return kubernetes === undefined ? spec : withRunningVersions(spec, { kubernetes })
}

/**
 * For rendering without facts: keeps the CNI version that the committed bundle records, so that `slipway render` agrees
 * with what the app rendered from facts. A bundle depends on neither the Kubernetes patch nor the engine's version.
 */
export function withBundleVersions(spec: ClusterSpec, bundle: ReadonlyMap<string, string>): ClusterSpec {
  if (spec.imported !== undefined) return spec
  const { kind } = spec.network.cni
  const version = markedVersion(bundle, kind)
  return version === undefined ? spec : withRunningVersions(spec, { [kind]: version })
}
