import type { Component, KubeObject } from '../src/core/model/component.ts'
import { statusOf, text } from '../src/core/model/conditions.ts'
import type { MergePatch } from '../src/core/model/gitops-engine.ts'
import { gitopsDirectory } from '../src/core/layout.ts'
import type { ClusterSpec } from '../src/core/spec/cluster-spec.ts'
import { durationSeconds } from '../src/core/spec/notation.ts'

/** Namespace of Fleet's own controllers, and the one whose GitRepos go to the cluster itself. */
export const SYSTEM_NAMESPACE = 'cattle-fleet-system'
export const NAMESPACE = 'fleet-local'
/**
 * Where the cluster has what it is to deploy: named after the one cluster of that namespace, `local`.
 * @see rancher/fleet, internal/cmd/controller/agentmanagement/controllers/cluster/controller.go
 */
export const DEPLOYMENTS_NAMESPACE = 'cluster-fleet-local-local-1a3d67d0a899'
export const GIT_REPO = 'slipway'
export const KEY_SECRET = 'slipway-git'

/** On the GitRepo: when the server had been polled last as the last request was made. */
export const POLLED_BEFORE = 'slipway.dev/polled-before'

/**
 * Fleet asks the server for a newer commit only when it polls it, and does that at once where the interval has changed: so each
 * request has an interval of its own, longer by less than a second. A changed GitRepo gets a new job as well, after one that
 * failed too. Not `forceSyncGeneration`: that polls nothing, and every bundle is deployed anew.
 * @see rancher/fleet, internal/cmd/controller/gitops/reconciler/gitjob_controller.go (managePollingJob, shouldCreateJob)
 */
export function fetchNow({ gitops }: ClusterSpec, stamp: string, live: KubeObject | undefined): MergePatch {
  const microseconds = durationSeconds(gitops.interval) * 1_000_000 + (Number(stamp.replace(/\D/g, '')) % 999_983) + 1
  return {
    metadata: { annotations: { [POLLED_BEFORE]: text(statusOf(live)['lastPollingTriggered']) } },
    spec: { pollingInterval: `${microseconds}us` },
  }
}

/** Fleet's own bundle of one component: its name has to be stable, because others wait for it by name. */
export const fleetBundleName = (component: Component): string => `slipway-${component.name}`

/** Where the folder and the `fleet.yaml` of a component are. */
export function placeOf(spec: ClusterSpec, component: Component): { readonly base: string; readonly options: string } {
  const root = gitopsDirectory(spec)
  const folder = `${root}/${component.owner === 'runner' ? 'runner' : 'components'}/${component.name}`
  if (component.source.from !== 'path') return { base: folder, options: 'fleet.yaml' }
  // The user's folder stays free of Fleet's file; `options` is relative to `base`.
  const up = component.source.path
    .split('/')
    .map(() => '..')
    .join('/')
  return { base: component.source.path, options: `${up}/${folder}/fleet.yaml` }
}

/** The repository with one entry for each component that Fleet owns. */
export function gitRepo(spec: ClusterSpec, components: readonly Component[]): KubeObject {
  const { repository, interval } = spec.gitops
  return {
    apiVersion: 'fleet.cattle.io/v1alpha1',
    kind: 'GitRepo',
    metadata: { name: GIT_REPO, namespace: NAMESPACE },
    spec: {
      repo: repository.sshUrl,
      // Fleet's default is `master`.
      branch: repository.branch,
      clientSecretName: KEY_SECRET,
      pollingInterval: interval,
      bundles: components
        .filter((component) => component.owner === 'engine')
        .map((component) => placeOf(spec, component)),
      correctDrift: { enabled: true },
    },
  }
}
