import type { KubeApi } from './api.ts'
import type { Controllers } from './controllers.ts'
import { isRolledOut } from './rolled-out.ts'

const GROUP = 'cilium.io'
/** Kind, plural and version of its CustomResourceDefinitions. All are cluster-scoped. */
const KINDS = [
  ['CiliumLoadBalancerIPPool', 'ciliumloadbalancerippools', 'v2'],
  ['CiliumL2AnnouncementPolicy', 'ciliuml2announcementpolicies', 'v2alpha1'],
] as const
const ANYTHING = { type: 'object', 'x-kubernetes-preserve-unknown-fields': true }

/**
 * Simulates the one relevant job of the Cilium operator: it registers the CRDs, which the chart does not contain. @see
 * https://docs.cilium.io/en/stable/internals/cilium_operator/#crd-registration
 */
export function addCiliumOperator(api: KubeApi, controllers: Controllers): void {
  const definitions = api.kind('apiextensions.k8s.io/v1', 'CustomResourceDefinition')
  controllers.add(() => {
    const operator = api.store.get(api.kind('apps/v1', 'Deployment'), 'kube-system', 'cilium-operator')
    if (operator === undefined || !isRolledOut(operator)) return
    for (const [kind, plural, version] of KINDS) {
      const name = `${plural}.${GROUP}`
      if (api.store.get(definitions, undefined, name) !== undefined) continue
      const versions = [{ name: version, served: true, storage: true, schema: { openAPIV3Schema: ANYTHING } }]
      const spec = { group: GROUP, scope: 'Cluster', names: { kind, plural }, versions }
      api.create(definitions, undefined, { metadata: { name }, spec }, { fieldManager: 'cilium-operator-generic' })
    }
  })
}
