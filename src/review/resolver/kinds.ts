import { canonical } from '../../core/base/canonical.ts'
import { type Fields, isRecord, listAt, textAt, textsAt, valueAt } from '../../core/base/records.ts'
import { groupKind, groupOf } from '../../core/gitops/documents.ts'
import { joinPath } from '../../core/base/paths.ts'

/** The built-in kinds that kustomize knows to be cluster-scoped. It gives every other kind a namespace. */
const BUILT_IN_CLUSTER_SCOPED = new Set([
  'APIService',
  'CSIDriver',
  'CSINode',
  'CertificateSigningRequest',
  'ClusterRole',
  'ClusterRoleBinding',
  'CustomResourceDefinition',
  'IngressClass',
  'MutatingWebhookConfiguration',
  'Namespace',
  'Node',
  'PersistentVolume',
  'PriorityClass',
  'RuntimeClass',
  'StorageClass',
  'ValidatingAdmissionPolicy',
  'ValidatingAdmissionPolicyBinding',
  'ValidatingWebhookConfiguration',
  'VolumeAttachment',
])

export function isBuiltIn(object: Fields): boolean {
  const group = groupOf(object)
  return !group.includes('.') || group.endsWith('.k8s.io')
}

/** The scope of a custom resource is defined in the cluster, so only the naming convention is known. */
export function isClusterScoped(object: Fields): boolean {
  const kind = textAt(object, 'kind')
  if (BUILT_IN_CLUSTER_SCOPED.has(kind) && isBuiltIn(object)) return true
  return /^(?:Cluster[A-Z]|GatewayClass$|VolumeSnapshot(?:Class|Content)$)/.test(kind)
}

const MANAGED = 'everything that it deploys, including volume claims'
const RELEASE = "the release's objects, including volume claims"

/** What is lost with an object, by `Kind.group`. */
const LOSSES: ReadonlyMap<string, string> = new Map([
  ['PersistentVolumeClaim', 'its data'],
  ['PersistentVolume', 'its data'],
  ['Namespace', 'everything in it'],
  ['CustomResourceDefinition.apiextensions.k8s.io', 'every object of that kind'],
  ['HelmRelease.helm.toolkit.fluxcd.io', RELEASE],
  ['HelmChart.helm.cattle.io', RELEASE],
  ['HelmOp.fleet.cattle.io', RELEASE],
  ['Kustomization.kustomize.toolkit.fluxcd.io', MANAGED],
  ['ResourceSet.fluxcd.controlplane.io', MANAGED],
  ['Application.argoproj.io', MANAGED],
  ['ApplicationSet.argoproj.io', MANAGED],
  ['GitRepo.fleet.cattle.io', MANAGED],
  ['Bundle.fleet.cattle.io', MANAGED],
  ['VolumeSnapshot.snapshot.storage.k8s.io', 'the snapshot'],
  ['VolumeSnapshotContent.snapshot.storage.k8s.io', 'the snapshot'],
  ['ObjectBucketClaim.objectbucket.io', 'the bucket'],
  ['Cluster.postgresql.cnpg.io', 'its databases'],
  ['Cluster.cluster.x-k8s.io', 'its machines'],
  ['Cluster.provisioning.cattle.io', 'its machines'],
  ['CephCluster.ceph.rook.io', 'its data'],
  ['CephBlockPool.ceph.rook.io', 'its data'],
  ['CephFilesystem.ceph.rook.io', 'its data'],
  ['CephObjectStore.ceph.rook.io', 'its data'],
  ['Volume.longhorn.io', 'its data'],
  ['DataVolume.cdi.kubevirt.io', 'its data'],
  ['VirtualMachine.kubevirt.io', 'its disks'],
])

/** What is lost when the object is deleted; `undefined` if it can be recreated from Git. */
export function lossOf(object: Fields): string | undefined {
  const known = LOSSES.get(groupKind(object))
  if (known !== undefined) return known
  if (groupKind(object) === 'StatefulSet.apps') {
    const policy = textAt(object, 'spec', 'persistentVolumeClaimRetentionPolicy', 'whenDeleted')
    return policy === 'Delete' ? 'its volume claims' : undefined
  }
  // Operators usually own the claims that they create, so Kubernetes deletes them with the custom resource.
  return !isBuiltIn(object) && storageSize(object) !== undefined ? 'the volumes that its operator created' : undefined
}

/** Only the live volume decides, so this changes what is said of a deletion and not whether it needs approval. */
export const RETAINED =
  'the object is removed, but the reclaim policy `Retain` leaves the files on the storage, if the cluster has that policy too'

/**
 * True for a PersistentVolume whose reclaim policy is `Retain` before and after a change, and for the claim that names it.
 * @param volumes - Returns each version of the PersistentVolume of a name, the one before the change first.
 */
export function isOnRetainedVolume(
  object: Fields,
  volumes: (name: string) => readonly (Fields | undefined)[],
): boolean {
  const kind = groupKind(object)
  if (kind !== 'PersistentVolume' && kind !== 'PersistentVolumeClaim') return false
  const name = kind === 'PersistentVolume' ? textAt(object, 'metadata', 'name') : textAt(object, 'spec', 'volumeName')
  const [before, after = before] = volumes(name)
  return [before, after].every((volume) => textAt(volume, 'spec', 'persistentVolumeReclaimPolicy') === 'Retain')
}

/** True if text that cannot be parsed names a kind whose deletion loses data, or computes its kind. */
export function mentionsData(text: string): boolean {
  const kinds = new Set([...LOSSES.keys(), 'StatefulSet'].map((key) => key.split('.')[0]))
  const named = [...text.matchAll(/\bkind["']?[ \t]{0,9}:[ \t]{0,9}["']?(\w+|\{\{)/g)]
  return named.some(([, kind]) => kind === '{{' || kinds.has(kind))
}

/** True if text that cannot be parsed names a kind that makes an engine sync further directories. */
export const mentionsSync = (text: string): boolean =>
  /\bkind["']?[ \t]{0,9}:[ \t]{0,9}["']?(?:Application(?:Set)?|Kustomization|GitRepo|ArtifactGenerator)\b/.test(text)

/** How far below `spec` a storage request is looked for. */
const MAX_STORAGE_DEPTH = 8

/** The first storage size that an object requests or provides, such as `500Gi`. */
export function storageSize(object: Fields): string | undefined {
  const search = (value: unknown, depth: number): string | undefined => {
    if (typeof value !== 'object' || value === null || depth > MAX_STORAGE_DEPTH) return undefined
    const own = [
      textAt(value, 'requests', 'storage'),
      textAt(value, 'capacity', 'storage'),
      ...['storage', 'persistence', 'volume'].map((key) => textAt(value, key, 'size')),
    ].find((size) => size !== '')
    return (
      own ?? Object.values(value).reduce<string | undefined>((size, at) => size ?? search(at, depth + 1), undefined)
    )
  }
  return search(object['spec'], 0)
}

/**
 * The settings that the object's data is tied to. If one of them disappears, the controller deletes what it deployed
 * although the object stays.
 * @param followed - Its contents are in this repository and are compared object by object.
 */
export function dataAnchors(object: Fields, followed: boolean): readonly string[] {
  const spec = object['spec']
  const fields = (value: unknown, ...paths: readonly string[]): readonly string[] =>
    paths.map((path) => `${path} ${textAt(value, ...path.split('.'))}`)
  switch (groupKind(object)) {
    // helm-controller uninstalls the release when its storage namespace changes.
    case 'HelmRelease.helm.toolkit.fluxcd.io':
      return [
        `storageNamespace ${textAt(spec, 'storageNamespace') || textAt(object, 'metadata', 'namespace')}`,
        `postRenderers ${canonical(claimPatches(spec))}`,
      ]
    case 'Kustomization.kustomize.toolkit.fluxcd.io':
      return followed ? [] : fields(spec, 'path', 'targetNamespace', 'sourceRef.name', 'namePrefix', 'nameSuffix')
    case 'Application.argoproj.io':
      return followed
        ? []
        : applicationSources(spec)
            .map((source) => joinPath('', textAt(source, 'path')) ?? '')
            .filter((path) => path !== '')
            .map((path) => `path ${path}`)
    case 'GitRepo.fleet.cattle.io':
      return followed ? [] : listAt(spec, 'paths').map((path) => `paths ${canonical(path)}`)
    // These fields are immutable, so an engine that is told to force the change recreates the object.
    case 'PersistentVolumeClaim':
      return fields(spec, 'storageClassName', 'volumeName', 'volumeMode').concat(
        `accessModes ${canonical(listAt(spec, 'accessModes'))}`,
      )
    default:
      return []
  }
}

/** The post-renderer patches of a HelmRelease that delete or rename one of its chart's claims. */
function claimPatches(spec: unknown): readonly unknown[] {
  return listAt(spec, 'postRenderers')
    .flatMap((renderer) => listAt(renderer, 'kustomize', 'patches'))
    .filter((entry) => {
      const patch = textAt(entry, 'patch')
      const isForClaim = (textAt(entry, 'target', 'kind') || patch).includes('PersistentVolumeClaim')
      return isForClaim && /\$patch["']?: {0,9}["']?delete|\/metadata\/name\b/.test(patch)
    })
}

export const APPLICATION_FINALIZER = 'resources-finalizer.argocd.argoproj.io'

/** True if deleting a Flux Kustomization or an Argo CD Application deletes what it has applied. */
export function deletesItsObjects(sync: Fields): boolean {
  if (textAt(sync, 'kind') === 'Application')
    return textsAt(sync, 'metadata', 'finalizers').some((name) => name.startsWith(APPLICATION_FINALIZER))
  const policy = textAt(sync, 'spec', 'deletionPolicy') || 'MirrorPrune'
  return policy === 'MirrorPrune' ? valueAt(sync, 'spec', 'prune') === true : policy !== 'Orphan'
}

/** The sources of an Argo CD Application's spec. `sources` overrides `source`. */
export function applicationSources(spec: unknown): readonly unknown[] {
  const sources = listAt(spec, 'sources')
  return sources.length > 0 ? sources : [valueAt(spec, 'source')].filter(isRecord)
}
