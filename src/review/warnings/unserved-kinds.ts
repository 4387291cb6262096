import type { FileProblem } from '../../core/base/problem.ts'
import { getOwn, listAt, textAt, valueAt } from '../../core/base/records.ts'
import { groupKind, groupOf } from '../../core/gitops/documents.ts'
import type { ManifestObject } from '../resolver/model.ts'
import type { Observed } from './missing-objects.ts'
import type { ObjectEdits } from './model.ts'
import { qualifiedName } from './needs.ts'

/** The kinds that a manifest can create in the groups that no CRD can extend, and in those that are commonly confused with them. */
const BUILT_IN: Readonly<Record<string, string>> = {
  v1: 'Binding ConfigMap Endpoints Event LimitRange Namespace Node PersistentVolume PersistentVolumeClaim Pod PodTemplate ReplicationController ResourceQuota Secret Service ServiceAccount',
  'apps/v1': 'ControllerRevision DaemonSet Deployment ReplicaSet StatefulSet',
  'batch/v1': 'CronJob Job',
  'autoscaling/v2': 'HorizontalPodAutoscaler',
  'autoscaling/v1': 'HorizontalPodAutoscaler',
  'policy/v1': 'PodDisruptionBudget',
  'networking.k8s.io/v1': 'Ingress IngressClass IPAddress NetworkPolicy ServiceCIDR',
  'rbac.authorization.k8s.io/v1': 'ClusterRole ClusterRoleBinding Role RoleBinding',
  'apiextensions.k8s.io/v1': 'CustomResourceDefinition',
}

/**
 * Versions that Kubernetes 1.26 and later do not serve.
 * @see kubernetes.io/docs/reference/using-api/deprecation-guide
 */
const REMOVED =
  /^(?:(?:extensions|apps|batch|policy|autoscaling|(?:rbac\.authorization|apiextensions)\.k8s\.io)\/v[12]beta[12])$/
const isRemoved = (apiVersion: string, kind: string): boolean =>
  REMOVED.test(apiVersion) || (apiVersion === 'networking.k8s.io/v1beta1' && kind.startsWith('Ingress'))

const versionsOf = (kind: string): readonly string[] =>
  Object.keys(BUILT_IN).filter((apiVersion) => BUILT_IN[apiVersion]?.split(' ').includes(kind))

/** The kinds and API versions that the change starts to use, and that the cluster cannot serve. One problem for each. */
export function unservedKinds(
  { after, edited, replaced }: ObjectEdits,
  { facts, complete }: Observed,
): readonly FileProblem[] {
  const typeOf = ({ body, kind }: ManifestObject): string => `${textAt(body, 'apiVersion')} ${kind}`
  const known = new Set(replaced.map((object) => `${object.id} ${typeOf(object)}`))
  const introduced = edited.filter((object) => !known.has(`${object.id} ${typeOf(object)}`))
  if (introduced.length === 0) return []
  const definitions = after.objects.filter(
    ({ body }) => groupKind(body) === 'CustomResourceDefinition.apiextensions.k8s.io',
  )
  const served = facts?.health?.inventory?.apiVersions
  // An imported cluster may be older than any that Slipway builds.
  const mayBeOld = /^1\.(?:1\d|2[0-5])\./.test(facts?.kubernetes?.version ?? '')

  const remedyFor = ({ body, kind, transformers }: ManifestObject): string | undefined => {
    const apiVersion = textAt(body, 'apiVersion')
    if (!/^(?:[a-z0-9.-]+\/)?v\d\w*$/.test(apiVersion) || !/^\w+$/.test(kind) || transformers.length > 0)
      return undefined
    const [right] = versionsOf(kind)
    const correction = right === undefined ? 'Correct `apiVersion` and `kind`.' : `Use \`apiVersion: ${right}\`.`
    if (getOwn(BUILT_IN, apiVersion) !== undefined)
      return versionsOf(kind).includes(apiVersion) ? undefined : correction
    if (isRemoved(apiVersion, kind)) return mayBeOld ? undefined : correction
    // Talos and other tools have versions without a group, and kustomize consumes its own kinds.
    if (!apiVersion.includes('/') || groupOf(body).endsWith('config.k8s.io')) return undefined
    if (served?.includes(apiVersion) === true) return undefined
    const own = definitions.filter((one) => textAt(one.body, 'spec', 'group') === groupOf(body))
    const definition = own.find((one) => textAt(one.body, 'spec', 'names', 'kind') === kind && one.patches.length === 0)
    const versions = listAt(definition?.body, 'spec', 'versions')
      .filter((version) => valueAt(version, 'served') !== false)
      .map((version) => `${groupOf(body)}/${textAt(version, 'name')}`)
    if (definition !== undefined && versions.length > 0 && !versions.includes(apiVersion))
      return `Use a version that \`${definition.file}\` serves, such as \`${versions.at(-1)}\`.`
    if (own.length > 0 || complete === undefined) return undefined
    const other = complete.apiVersions.find((one) => one.startsWith(`${groupOf(body)}/`))
    return other === undefined
      ? 'Install its CustomResourceDefinition first, or correct `apiVersion`.'
      : `Use a version that it serves, such as \`${other}\`, or upgrade the CustomResourceDefinition first.`
  }

  return [...Map.groupBy(introduced, typeOf).values()].flatMap(([object]) => {
    const remedy = object && remedyFor(object)
    if (object === undefined || remedy === undefined) return []
    const { kind, body, file, line } = object
    const what = `the cluster does not serve ${kind} in \`${textAt(body, 'apiVersion')}\`, so \`${qualifiedName(object)}\` cannot be applied`
    return [{ code: 'manifests.no-kind', what, remedy, retry: 'never', file, line, column: 1 } as const]
  })
}
