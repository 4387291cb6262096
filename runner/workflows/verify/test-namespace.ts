import type { KubeObject } from '../../../src/core/model/component.ts'
import { FIELD_MANAGER, type ObjectRef } from '../../clients/kube-api.ts'
import { appliersOf } from '../../cluster/gitops/inventory.ts'
import { type CheckContext, NAMESPACE, until } from './check.ts'

const NAMESPACE_REF = { apiVersion: 'v1', kind: 'Namespace', name: NAMESPACE }
const GONE_WITHIN_MS = 2 * 60_000
/** What the checks create in the namespace. */
const KINDS = [
  ['apps/v1', 'DaemonSet'],
  ['v1', 'Service'],
  ['v1', 'Pod'],
  ['v1', 'PersistentVolumeClaim'],
] as const

/**
 * Runs `work` with an empty test namespace, and deletes what it leaves there. In an imported cluster the user can
 * create the namespace, so that a Role in it is all that the runner needs. It then stays.
 */
export async function withTestNamespace(context: CheckContext, work: () => Promise<void>): Promise<void> {
  const { kube, lan, signal } = context
  const isImported = lan.spec.imported !== undefined
  const found = await kube.get(NAMESPACE_REF)
  const isUsers = isImported && found !== undefined && !isOurs(found)
  const leftovers = async (): Promise<readonly ObjectRef[]> => {
    if (!isUsers) return (await kube.get(NAMESPACE_REF)) === undefined ? [] : [NAMESPACE_REF]
    const lists = await Promise.all(
      KINDS.map(([apiVersion, kind]) => kube.list(apiVersion, kind, { namespace: NAMESPACE })),
    )
    return lists
      .flat()
      .filter(isOurs)
      .map(({ apiVersion, kind, metadata: { name } }) => ({ apiVersion, kind, namespace: NAMESPACE, name }))
  }
  const awaitGone = (): Promise<unknown> =>
    until(context, GONE_WITHIN_MS, async () => (await leftovers()).length === 0 || undefined)

  const earlier = await leftovers()
  if (earlier.length > 0) {
    context.progress('deleting the test objects of an earlier run')
    for (const ref of earlier) await kube.delete(ref)
    await awaitGone()
  }
  // RKE2's CIS profile enforces `restricted` by default, which forbids BusyBox's root user.
  const labels = isImported ? { labels: { 'pod-security.kubernetes.io/enforce': 'baseline' } } : {}
  try {
    if (!isUsers)
      await kube.apply([{ apiVersion: 'v1', kind: 'Namespace', metadata: { name: NAMESPACE, ...labels } }], { signal })
    await work()
  } finally {
    for (const ref of isImported ? await leftovers() : [NAMESPACE_REF]) await kube.delete(ref)
  }
  if (isImported && (await awaitGone()) === undefined)
    context.progress(`the cluster is still deleting the test objects in ${NAMESPACE}`)
}

const isOurs = (object: KubeObject): boolean => appliersOf(object).includes(FIELD_MANAGER)
